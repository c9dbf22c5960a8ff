// The page reads well without this. It copies commands, filters a page that is a file, and keeps a served one live.
const main = () => document.getElementById("main");
const form = document.getElementById("filter");
const isServed = "live" in document.body.dataset;

document.addEventListener("click", async ({ target }) => {
  const button = target.closest(".copy");
  if (!button) return;
  const code = button.previousElementSibling;
  // Its label says which command it copies, and is read instead of its text.
  const say = (text, label = text) => {
    button.textContent = text;
    button.setAttribute("aria-label", label);
  };
  try {
    await navigator.clipboard.writeText(code.textContent);
    say("Copied");
  } catch {
    // Only a page that came safely may write to the clipboard.
    getSelection().selectAllChildren(code);
    say("Selected: copy it");
  }
  setTimeout(() => say("Copy", `Copy ${code.textContent}`), 2000);
});

// What the search covers, as on the server: a row without its details, and the names in those.
const texts = new WeakMap();
const textOf = (row) => {
  if (!texts.has(row)) {
    const parts = [...row.childNodes].filter((part) => !part.matches?.("details, noscript"));
    texts.set(row, `${parts.map((part) => part.textContent).join("")} ${row.dataset.q ?? ""}`.toLowerCase());
  }
  return texts.get(row);
};

// In a file, what is behind a lock becomes elements when it is opened: ten thousand of them would take long.
const unfold = (details) => {
  const closed = details.querySelector(":scope > noscript");
  if (!closed) return;
  textOf(details.closest(".lock"));
  closed.outerHTML = closed.textContent;
};
document.addEventListener("toggle", ({ target }) => unfold(target), true);
document.querySelectorAll("details[open]").forEach(unfold);

// A file has all locks: it shows those that the server would have sent.
if (form && !isServed) {
  let rows;
  const show = () => {
    const { namespace, protection, class: of, verdict, q } = Object.fromEntries(new FormData(form));
    const words = q.toLowerCase().split(/\s+/).filter(Boolean);
    rows ??= [...main().querySelectorAll("[data-n]")];
    const counts = new Map(Array.from(main().querySelectorAll("section, .list"), (part) => [part, 0]));
    let shown = 0;
    for (const row of rows) {
      const { n, p, c, v } = row.dataset;
      const fits = (!namespace || n === namespace) && (!protection || p === protection) && (!of || c === of) && (!verdict || v === verdict) && words.every((word) => textOf(row).includes(word));
      if (row.hidden === fits) row.hidden = !fits;
      shown += fits && row.classList.contains("lock");
      if (fits) counts.set(row.parentNode, counts.get(row.parentNode) + 1);
    }
    for (const [part, count] of counts) {
      part.hidden = !count;
      part.querySelector(".count").textContent = count;
    }
    document.getElementById("shown").textContent = `${shown} shown`;
    // A tile keeps the other filters.
    for (const tile of document.querySelectorAll(".counts a")) {
      const query = { namespace, protection: tile.id.slice("count:".length), class: of, q };
      tile.href = `#${new URLSearchParams(Object.entries(query).filter(([, value]) => value))}`;
    }
  };
  const read = () => {
    const query = new URLSearchParams(location.hash.slice(1) || location.search);
    for (const field of form.elements) if (field.name) field.value = query.get(field.name) ?? "";
    // With an empty query too: the way back to the whole list is one.
    if (rows || String(query)) show();
  };
  const changed = (event) => {
    event.preventDefault();
    const set = [...new FormData(form)].filter(([, value]) => value);
    history.replaceState(null, "", `#${new URLSearchParams(set)}`);
    show();
  };
  let soon;
  form.addEventListener("submit", changed);
  form.addEventListener("input", (event) => {
    clearTimeout(soon);
    soon = setTimeout(() => changed(event), 100);
  });
  form.querySelector("a").addEventListener("click", (event) => {
    form.reset();
    form.elements.verdict.value = "";
    changed(event);
  });
  addEventListener("hashchange", read);
  read();
}

// A served page is fetched again when something changed. What the reader opened, and the scroll position, stay.
// It is grey unless the body has data-current, which only a recent answer of the server sets.
if (isServed) {
  const SILENCE_LIMIT = 20_000;
  const live = document.getElementById("live");
  const header = () => document.getElementById("said");
  const [state, news] = [new Text(), document.createElement("span")];
  news.className = "heard";
  live.append(state, news);

  // The wall clock can be set back, and the monotonic clock can stand still while a laptop sleeps.
  const stopwatch = () => {
    const [wall, monotonic] = [Date.now(), performance.now()];
    return () => Math.max(Date.now() - wall, performance.now() - monotonic);
  };
  let title = document.title;
  let shownAt = new Date();
  let changes;
  let silence = stopwatch();
  // The last answer that is shown: its age, and for how long its data counts.
  let answer;
  let isConnecting = true;
  let isPaused = false;

  const problem = () => {
    if (isPaused) return "paused while text is selected";
    if (!answer && isConnecting && silence() < 3000) return "connecting";
    if (answer && "stale" in header().dataset) return "not current: see the notice at the top";
    if (answer && answer.age() < answer.validFor && changes?.readyState === EventSource.OPEN) return null;
    return `not live since ${shownAt.toLocaleTimeString([], { hour: "2-digit", minute: "2-digit" })}`;
  };
  const showState = () => {
    const words = problem();
    document.body.toggleAttribute("data-current", !words);
    live.classList.toggle("alert", !!words && words !== "connecting");
    if (state.data !== (words ?? "live")) state.data = words ?? "live";
    const tab = words ? `(not live) ${title}` : title;
    if (document.title !== tab) document.title = tab;
  };
  const lose = () => {
    answer = undefined;
    isConnecting = false;
    showState();
  };

  const CONTROLS = "summary, button, a";
  const replacePart = (old, fresh) => {
    const opened = new Map(Array.from(old.querySelectorAll("details[id]"), (one) => [one.id, one.open]));
    const focused = old.contains(document.activeElement) && document.activeElement;
    const holder = focused && focused.closest("[id]");
    const controls = (one) => (one ? [one, ...one.querySelectorAll(CONTROLS)] : []);
    const index = controls(holder).indexOf(focused);
    const part = fresh.getElementById(old.id);
    for (const one of part.querySelectorAll("details[id]")) one.open = opened.get(one.id) ?? one.open;
    old.replaceWith(part);
    if (holder) controls(document.getElementById(holder.id))[index]?.focus({ preventScroll: true });
  };
  const replaceNamespaces = (fresh) => {
    const [field, { options }] = [form, fresh.getElementById("filter")].map((one) => one.elements.namespace);
    const names = (list) => Array.from(list, (option) => option.value).join();
    if (names(field.options) === names(options)) return;
    // A choice that was not submitted yet stays.
    const chosen = field.value;
    field.replaceChildren(...options);
    if ([...field.options].some((option) => option.value === chosen)) field.value = chosen;
  };
  const isSelected = (part) => !getSelection().isCollapsed && getSelection().containsNode(part, true);
  const replace = (fresh) => {
    const top = [...main().querySelectorAll("[id]")].find((one) => one.getBoundingClientRect().bottom > 0);
    const place = top?.getBoundingClientRect().top;
    // A screen reader announces a new headline.
    if (title !== fresh.title) news.textContent = `: ${(title = fresh.title)}`;
    replaceNamespaces(fresh);
    // Text that is selected stays, so that it can be copied.
    const free = [header(), main()].filter((part) => !isSelected(part));
    free.forEach((part) => replacePart(part, fresh));
    isPaused = free.length < 2;
    const same = top && document.getElementById(top.id);
    if (same && scrollY > 0) scrollBy(0, same.getBoundingClientRect().top - place);
  };

  const pause = (time) => new Promise((then) => setTimeout(then, time));
  const load = async () => {
    const age = stopwatch();
    const stream = changes;
    // Through a tunnel that died there is neither an answer nor an error.
    const response = await fetch(location.href, { cache: "no-store", signal: AbortSignal.timeout(30_000) });
    if (!response.ok) throw response.status;
    const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
    // A click must end on the element on which it began. A long press, as in dragging, delays the update.
    for (let waited = 0; document.querySelector("#main:active, #said:active"); waited += 100) {
      if (waited === 500) lose();
      await pause(100);
    }
    replace(fresh);
    if (!isPaused) shownAt = new Date();
    // Changes may have been missed between two streams.
    answer = !isPaused && stream === changes ? { age, validFor: Number(header().dataset.validFor) } : undefined;
    showState();
  };
  let isBusy = false;
  let isDue = false;
  const refresh = async () => {
    isDue = true;
    if (isBusy) return;
    isBusy = true;
    while (isDue) {
      isDue = false;
      await load().catch(lose);
      await pause(1000);
    }
    isBusy = false;
  };
  document.addEventListener("selectionchange", () => {
    if (!isPaused || [header(), main()].some(isSelected)) return;
    isPaused = false;
    isConnecting = true;
    silence = stopwatch();
    refresh();
  });

  const hear = () => {
    silence = stopwatch();
    refresh();
  };
  // A hidden tab does not listen, because a browser has few connections to one server, and other tabs need them.
  const follow = () => {
    changes?.close();
    changes = undefined;
    answer = undefined;
    silence = stopwatch();
    if (!document.hidden) {
      changes = new EventSource("changes");
      changes.addEventListener("open", hear);
      changes.addEventListener("message", hear);
      changes.addEventListener("error", lose);
    }
    showState();
  };
  document.addEventListener("visibilitychange", () => {
    isConnecting = true;
    follow();
  });
  // The back/forward cache keeps a page as it was left.
  addEventListener("pagehide", lose);
  addEventListener("pageshow", ({ persisted }) => {
    if (!persisted) return;
    form.reset();
    follow();
  });
  follow();

  // The server sends an event every few seconds. A connection that is silent may be dead without an error.
  setInterval(() => {
    if (!document.hidden && silence() > SILENCE_LIMIT) {
      isConnecting = false;
      follow();
    }
    showState();
  }, 250);
}
