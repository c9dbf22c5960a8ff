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

// In a file, what is behind a lock becomes elements when it is opened: ten thousand of them would take long.
const unfold = (details) => {
  const closed = details.querySelector(":scope > noscript");
  if (closed) closed.outerHTML = closed.textContent;
};
document.addEventListener("toggle", ({ target }) => unfold(target), true);
document.querySelectorAll("details[open]").forEach(unfold);

// A file has all locks: it shows those that the server would have sent.
if (form && !isServed) {
  let rows;
  const show = () => {
    const { namespace, protection, class: of, verdict, q } = Object.fromEntries(new FormData(form));
    const text = q.trim().toLowerCase();
    rows ??= Array.from(main().querySelectorAll("[data-n]"), (row) => {
      const closed = row.querySelector("noscript")?.textContent ?? "";
      return [row, row.dataset, row.textContent.replace(closed, "").toLowerCase()];
    });
    const counts = new Map(Array.from(main().querySelectorAll("section, .list"), (part) => [part, 0]));
    let shown = 0;
    for (const [row, { n, p = "", c = "", v = "" }, said] of rows) {
      const fits = (!namespace || n === namespace) && (!protection || p === protection) && (!of || c === of) && (!verdict || v === verdict) && said.includes(text);
      if (row.hidden === fits) row.hidden = !fits;
      shown += fits && row.classList.contains("lock");
      if (fits) counts.set(row.parentNode, counts.get(row.parentNode) + 1);
    }
    for (const [part, count] of counts) {
      part.hidden = !count;
      part.querySelector(".count").textContent = count;
    }
    document.getElementById("shown").textContent = `${shown} shown`;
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

// A served page is fetched again when something changed. What the reader opened, and where he is, stays.
if (isServed) {
  const [state, news] = [new Text(), document.createElement("span")];
  news.className = "heard";
  document.getElementById("live").append(state, news);
  const say = (words) => state.data === words || (state.data = words);
  // When the locks that are shown came.
  let shown = new Date();
  const lost = () => say(`not live since ${shown.toLocaleTimeString([], { hour: "2-digit", minute: "2-digit" })}`);
  const at = () => [...main().querySelectorAll("[id]")].find((one) => one.getBoundingClientRect().bottom > 0);
  const replaceLocks = (fresh) => {
    const old = main();
    const opened = new Map(Array.from(old.querySelectorAll("details[id]"), (one) => [one.id, one.open]));
    const focused = old.contains(document.activeElement) && document.activeElement;
    const holder = focused && focused.closest("[id]");
    const index = holder && [...holder.querySelectorAll("summary, button, a")].indexOf(focused);
    for (const one of fresh.querySelectorAll("details[id]")) one.open = opened.get(one.id) ?? one.open;
    old.replaceWith(fresh.getElementById("main"));
    if (holder) document.getElementById(holder.id)?.querySelectorAll("summary, button, a")[index]?.focus({ preventScroll: true });
  };
  const replace = (fresh, isWhole) => {
    const top = at();
    const place = top?.getBoundingClientRect().top;
    const tile = document.activeElement?.closest("#said a");
    document.getElementById("said").replaceWith(fresh.getElementById("said"));
    if (tile) document.getElementById(tile.id)?.focus({ preventScroll: true });
    // Whoever does not see the new headline hears it.
    if (document.title !== fresh.title) news.textContent = `: ${(document.title = fresh.title)}`;
    if (isWhole) replaceLocks(fresh);
    const same = top && document.getElementById(top.id);
    if (same && scrollY > 0) scrollBy(0, same.getBoundingClientRect().top - place);
  };
  const isSelected = () => !getSelection().isCollapsed && main().contains(getSelection().anchorNode);
  const pause = (time) => new Promise((then) => setTimeout(then, time));
  let isBusy = false;
  let isStale = false;
  let isPaused = false;
  const refresh = async () => {
    isStale = true;
    if (isBusy) return;
    isBusy = true;
    while (isStale) {
      isStale = false;
      try {
        // Through a tunnel that died there is neither an answer nor an error.
        const answer = await fetch(location.href, { cache: "no-store", signal: AbortSignal.timeout(60_000) });
        if (!answer.ok) throw answer.status;
        const fresh = new DOMParser().parseFromString(await answer.text(), "text/html");
        // Whoever presses something presses that, and whoever marks a text to copy it keeps it.
        while (document.querySelector("#main:active, #said:active")) await pause(100);
        isPaused = isSelected();
        replace(fresh, !isPaused);
        if (!isPaused) shown = new Date();
        say(isPaused ? "paused while text is selected" : "live");
      } catch {
        lost();
      }
      await pause(1000);
    }
    isBusy = false;
  };
  document.addEventListener("selectionchange", () => {
    if (!isPaused || isSelected()) return;
    isPaused = false;
    refresh();
  });
  let changes;
  let heard = Date.now();
  const hear = () => {
    heard = Date.now();
    refresh();
  };
  // A browser has few connections to one server, and its other tabs need them.
  const follow = () => {
    changes?.close();
    if (document.hidden) return;
    changes = new EventSource("changes");
    changes.addEventListener("open", hear);
    changes.addEventListener("message", hear);
    changes.addEventListener("error", lost);
  };
  document.addEventListener("visibilitychange", follow);
  follow();
  // The server says something each minute. When it does not, the connection may be dead without an error: another one is tried.
  setInterval(() => {
    if (document.hidden || Date.now() - heard < 90_000) return;
    heard = Date.now();
    lost();
    follow();
  }, 1000);
}
