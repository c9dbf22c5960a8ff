// Runs the commands of tests/clients/README.md with the Node library.
import { AsyncResource } from "node:async_hooks";
import { Buffer } from "node:buffer";
import { randomUUID } from "node:crypto";
import { createServer } from "node:net";
import { createInterface } from "node:readline";
import * as fencedlock from "fencedlock";
import { loseOwnership } from "fencedlock/testing";
import { Redis } from "ioredis";
import Redlock, { ExecutionError } from "redlock";
import { copy, open } from "./integrations.mjs";

const redlock = new Redlock([new Redis(Number(process.env.REDIS_PORTS.split(",")[0]), "127.0.0.1")], { retryCount: 0 });

let lastOpened;

class Disconnected extends Error {}
class Rollback extends Error {}

const fromHex = (hex) => Buffer.from(hex, "hex").toString();

function outcomeOf(error) {
  if (fencedlock.isLostOwnership(error)) return "lost";
  if (error instanceof fencedlock.InvalidClaim) return "invalid-claim";
  return error instanceof fencedlock.NotAcquired ? "busy" : "error";
}

class Session {
  constructor(socket) {
    this.socket = socket;
    this.lines = createInterface({ input: socket })[Symbol.asyncIterator]();
  }

  async read() {
    const { value, done } = await this.lines.next();
    if (done) throw new Disconnected();
    return value.split("\t");
  }

  reply(outcome, value = "") {
    this.socket.write(`${outcome}\t${String(value).replaceAll("\n", " ")}\n`);
  }

  async serve() {
    const [command, access, port, database, size, , takePort] = await this.read();
    const openAt = (at) => open(access, `postgresql://shop:shop@127.0.0.1:${at}/${database}`, Number(size));
    this.access = command === "open" ? await openAt(port) : lastOpened;
    lastOpened = this.access;
    const direct = takePort && (await openAt(takePort));
    this.fences = fencedlock.fences(this.access.database, { takePool: direct?.database });
    try {
      await this.block({});
    } catch (error) {
      if (!(error instanceof Disconnected)) throw error;
    } finally {
      await this.endLoss?.().catch(() => {});
      if (command === "open") await Promise.all([this.access.close(), direct?.close()]);
    }
  }

  /** Serves commands until one ends the innermost hold or transaction. */
  async block(state, greeting) {
    this.reply("ok", greeting);
    for (;;) {
      const words = await this.read();
      if (words[0] === "end" || words[0] === "commit") return;
      if (words[0] === "rollback") throw new Rollback();
      if (words[0] === "fail") return this.access.execute(words[1], state.transaction);
      try {
        this.reply("ok", await this.command(state, words));
      } catch (error) {
        if (error instanceof Disconnected) throw error;
        if (error instanceof Rollback) this.reply("ok");
        else this.reply(outcomeOf(error), (error.original ?? error).message);
      }
    }
  }

  async acquireRow(key) {
    const owner = `('${key}', '${randomUUID()}')`;
    const token = await this.access.execute(`select acquire${owner}`);
    return token !== "0" && { token, release: () => this.access.execute(`select release${owner}`) };
  }

  acquireRedis(key) {
    return redlock.acquire([key], 600_000).catch((error) => {
      if (!(error instanceof ExecutionError)) throw error;
    });
  }

  async ask(question) {
    this.socket.write(`${question}\n`);
    const [answer] = await this.read();
    return answer;
  }

  async acquireRemote() {
    const release = async () => {
      if ((await this.ask("release")) === "expired") throw new Error("the lock has expired");
    };
    return (await this.ask("acquire")) === "yes" && release;
  }

  hold(kind, name, key, work) {
    const declared = { waits: kind === "remote-waiting", reentrant: kind === "remote-reentrant" };
    if (kind.startsWith("remote")) return this.fences.hold(name, key, () => this.acquireRemote(), work, declared);
    if (kind === "ordered") return this.fences.holdOrdered(name, () => this.acquireRow(key), work);
    if (kind === "several") return this.fences.hold(name, key.split(","), () => redlock.acquire([...new Set(key.split(","))], 600_000), work);
    return this.fences.hold(name, key, () => (kind === "row" ? this.acquireRow(key) : this.acquireRedis(key)), work);
  }

  async perform(schema, table, name, key, seconds) {
    const item = { name, key: key || undefined, keyTtlSeconds: seconds ? Number(seconds) : undefined, request: { cents: 42 } };
    const result = await this.fences.ledger(schema, table).perform(item, async (attempt) => {
      this.reply("ok", `call ${attempt.number} ${attempt.key ?? "-"}`);
      const [state, answer] = await this.read();
      if (state === "throw") throw new Error(answer);
      return state === "nothing" ? undefined : { state, answer };
    });
    if (result.kind === "now") return `now ${result.outcome.state} ${result.outcome.answer}`;
    return result.kind === "before" ? `before ${result.answer}` : `unsettled ${result.attempt.number}`;
  }

  lose(name, key) {
    let end;
    const test = () => new Promise((resolve) => (end = resolve));
    const ended = key === "*" ? loseOwnership(name, test) : loseOwnership(name, key, test);
    this.endLoss = () => {
      end();
      return ended;
    };
  }

  async command(state, [command, ...words]) {
    const { access } = this;
    const { transaction } = state;
    switch (command) {
      case "hold":
      case "hold-procedures":
        return void (await this.hold(...words, (hold) => this.block({ transaction, hold }, hold.claim)));
      case "claim":
        return void (await fencedlock.withClaim(fromHex(words[0]), () => this.block(state)));
      case "forwarded": {
        const [name, kind, hex] = words;
        // The integrations share the work of testing the function and the method.
        const receiver = access.prepare ? fencedlock : this.fences;
        return void (await receiver.forwarded(name, hex && fromHex(hex), () => this.block(state), { triggers: kind === "triggers" }));
      }
      case "perform":
        return this.perform(...words);
      case "begin":
        return void (await access.transaction((opened) => this.block({ ...state, transaction: opened })));
      case "exec":
      case "query":
        return access.execute(words[0], transaction);
      case "exec-hex":
        return access.execute(fromHex(words[0]), transaction);
      case "batch":
        return (access.executeWithCallback ?? access.execute)(words[0], transaction);
      case "copy":
        return copy(access.database, transaction, words);
      case "prepare":
        return void (this.prepared = access.prepare?.(words[0]) ?? words[0]);
      case "run":
        return access.execute(this.prepared, transaction);
      case "other":
        return fencedlock.detach(() => access.execute(words[0]));
      case "spawn":
        return void (this.spawned = AsyncResource.bind(() => access.execute(words[0])));
      case "propagate":
        return void (this.spawned = fencedlock.propagate(() => access.execute(words[0])));
      case "spawn-hold":
        return void (this.spawned = fencedlock.propagate(() => this.hold(...words.slice(0, 3), () => access.execute(words[3]))));
      case "join":
        return this.spawned();
      case "extend":
        return state.hold.extend();
      case "install":
        return this.fences.install(...words);
      case "revoke":
        return this.fences.revoke(...words);
      case "lose":
        return this.lose(...words);
      case "lose-end":
        return this.endLoss();
      default:
        throw new Error(`unknown command ${command}`);
    }
  }
}

const server = createServer({ noDelay: true }, (socket) => {
  socket.on("error", () => socket.destroy());
  new Session(socket).serve().catch(console.error);
});
server.listen(0, "127.0.0.1", () => console.log(String(server.address().port)));
