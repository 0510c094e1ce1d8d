// The makers' client for Node.js against the server at argv[2]. It checks what it expects, and
// prints all that it sees. clients_test.py compares that between nats-server and a gateway.
import assert from "node:assert/strict";
import { connect, headers } from "@nats-io/transport-node";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";

const nc = await connect({ servers: process.argv[2] });
const patient = { timeout: 60_000 };
const js = jetstream(nc, patient);
const jsm = await jetstreamManager(nc, patient);

function see(what, seen, expected = seen) {
  console.log(what, JSON.stringify(seen));
  assert.deepEqual(seen, expected, what);
}
// The number of JetStream's error, else its class.
async function refusal(promise) {
  const error = await promise.then(() => assert.fail("no refusal"), (thrown) => thrown);
  return error.code ?? error.name;
}
async function take(iterable, count) {
  const all = [];
  for await (const one of iterable) if (all.push(one) === count) break;
  return all;
}
async function until(condition) {
  while (!(await condition())) await new Promise((go) => setTimeout(go, 20));
}
const brief = (m) => [m.subject, m.string(), m.seq, m.info.deliveryCount, m.info.pending];
const texts = (messages) => messages.map((m) => m.string());
const counts = ({ state }) => [state.messages, state.first_seq, state.last_seq];
const progress = (info) => [info.delivered.consumer_seq, info.delivered.stream_seq,
  info.num_ack_pending, info.num_pending];
async function consumer(stream, config) {
  const { name } = await jsm.consumers.add(stream, { ack_policy: "explicit", ...config });
  return js.consumers.get(stream, name);
}
const fetch = async (from, count) =>
  take(await from.fetch({ max_messages: count, expires: 60_000 }), count);

async function core() {
  const news = nc.subscribe("news.*");
  const h = headers();
  h.append("Color", "red");
  h.append("Color", "blue");
  nc.publish("news.one", "1", { headers: h });
  nc.publish("news.two.deep", "2");
  nc.publish("news.three", "3");
  const got = await take(news, 2);
  see("wildcard", texts(got), ["1", "3"]);
  see("headers", got[0].headers.values("Color"), ["red", "blue"]);
  const served = [0, 0];
  for (const i of [0, 1]) {
    nc.subscribe("work", { queue: "q", callback: (_, m) => m.respond(`${++served[i]}`) });
  }
  await Promise.all(Array.from({ length: 100 }, () => nc.request("work", "", patient)));
  see("queue group", [served[0] + served[1], served[0] > 0, served[1] > 0], [100, true, true]);
  see("no responders", (await nc.request("nobody").catch((e) => e)).isNoResponders(), true);
}

async function streams() {
  const { config } = await jsm.streams.add({ name: "ORDERS", subjects: ["orders.>"] });
  see("defaults", ["retention", "max_msgs", "max_bytes", "max_age", "discard", "storage",
    "num_replicas", "duplicate_window", "max_consumers"].map((key) => config[key]));
  see("again", counts(await jsm.streams.add({ name: "ORDERS", subjects: ["orders.>"] })), [0, 0, 0]);
  see("other", await refusal(jsm.streams.add({ name: "ORDERS", subjects: ["x"] })), 10058);
  see("overlap", await refusal(jsm.streams.add({ name: "X", subjects: ["orders.a"] })), 10065);
  see("missing", await refusal(jsm.streams.info("NONE")), 10059);
  see("no stream", await refusal(js.publish("elsewhere", "")));
  for (const [i, kind] of ["a", "b", "a", "b", "a"].entries()) {
    const ack = await js.publish(`orders.${kind}`, `${i + 1}`, { msgID: `id${i + 1}` });
    see("kept", [ack.stream, ack.seq, ack.duplicate], ["ORDERS", i + 1, false]);
  }
  const repeated = await js.publish("orders.a", "", { msgID: "id3" });
  see("repeated", [repeated.seq, repeated.duplicate], [3, true]);
  for (const expect of [{ lastSequence: 4 }, { lastSubjectSequence: 5 }, { lastMsgID: "id1" },
    { streamName: "X" }]) {
    see("unexpected", (await js.publish("orders.b", "", { expect }).catch((e) => e)).message);
  }
  const expect = { lastSequence: 5, lastSubjectSequence: 4, lastMsgID: "id5" };
  see("expected", (await js.publish("orders.b", "6", { expect })).seq, 6);
  const info = await jsm.streams.info("ORDERS", { subjects_filter: ">" });
  see("info", [counts(info), info.state.subjects], [[6, 1, 6], { "orders.a": 3, "orders.b": 3 }]);
  const second = await jsm.streams.getMessage("ORDERS", { seq: 2 });
  see("by sequence", [second.subject, second.string(), second.header.get("Nats-Msg-Id")]);
  see("last", (await jsm.streams.getMessage("ORDERS", { last_by_subj: "orders.a" })).seq, 5);
  see("none", await jsm.streams.getMessage("ORDERS", { seq: 99 }), null);
  see("by subject", await jsm.streams.find("orders.z"), "ORDERS");
}

async function pulls() {
  const all = await consumer("ORDERS", { durable_name: "all" });
  const { config } = await all.info();
  see("defaults", [config.ack_wait, config.max_deliver, config.max_waiting, config.max_ack_pending]);
  const [a, b, c] = await fetch(all, 3);
  see("fetched", [a, b, c].map(brief));
  await a.ackAck(patient);
  c.term();
  b.nak();
  await until(async () => (await all.info()).num_ack_pending === 1);
  const rest = (await fetch(all, 4)).sort((x, y) => x.seq - y.seq);
  see("again", rest.map((m) => [m.seq, m.info.deliveryCount]), [[2, 2], [4, 1], [5, 1], [6, 1]]);
  for (const m of rest) await m.ackAck(patient);
  see("done", progress(await all.info()), [7, 6, 0, 0]);
  see("empty", await all.next({ expires: 1000 }), null);

  const late = await consumer("ORDERS",
    { durable_name: "late", filter_subject: "orders.b", ack_wait: 2e8, max_ack_pending: 1 });
  see("late", (await fetch(late, 2)).map((m) => [m.seq, m.info.deliveryCount]), [[2, 1], [2, 2]]);
  for (const [start, count] of [[{ deliver_policy: "last" }, 1],
    [{ deliver_policy: "by_start_sequence", opt_start_seq: 4 }, 3],
    [{ deliver_policy: "by_start_time", opt_start_time: "2001-01-01T00:00:00Z" }, 6],
    [{ deliver_policy: "last_per_subject", filter_subject: "orders.*" }, 2]]) {
    const name = start.deliver_policy;
    see(name, (await fetch(await consumer("ORDERS", { durable_name: name, ...start }), count))
      .map(brief));
    await jsm.consumers.delete("ORDERS", name);
  }
  see("list", (await jsm.consumers.list("ORDERS").next()).map((one) => one.name), ["all", "late"]);
  see("missing", await refusal(jsm.consumers.info("ORDERS", "none")), 10014);
  const ordered = await (await js.consumers.get("ORDERS")).consume();
  await js.publish("orders.c", "7");
  see("ordered", texts(await take(ordered, 7)), [..."1234567"]);
}

async function pushes() {
  await jsm.consumers.add("ORDERS",
    { durable_name: "pushed", deliver_subject: "to.me", ack_policy: "all" });
  const pushed = await js.consumers.getPushConsumer("ORDERS", "pushed");
  const got = await take(await pushed.consume(), 7);
  see("pushed", got.map(brief));
  await got[4].ackAck(patient);
  see("all up to it", progress(await pushed.info()), [7, 7, 2, 0]);
  see("purged", (await jsm.streams.purge("ORDERS", { keep: 2 })).purged, 5);
  see("after it", counts(await jsm.streams.info("ORDERS")), [2, 6, 7]);
  see("limited", counts(await jsm.streams.update("ORDERS", { max_msgs: 1 })), [1, 7, 7]);
  see("deleted", await jsm.streams.delete("ORDERS"), true);
  see("gone", await refusal(jsm.streams.delete("ORDERS")), 10059);
}

async function workQueue() {
  await jsm.streams.add({ name: "JOBS", subjects: ["jobs.*"], retention: "workqueue" });
  for (const job of "abc") await js.publish(`jobs.${job}`, job);
  const worker = await consumer("JOBS", { durable_name: "w" });
  see("second", await refusal(consumer("JOBS", { durable_name: "v" })), 10099);
  const jobs = await fetch(worker, 3);
  see("jobs", jobs.map(brief));
  jobs[0].ack();
  jobs[1].working();
  jobs[1].nak();
  jobs[2].ack();
  const [again] = await fetch(worker, 1);
  see("job again", brief(again), ["jobs.b", "b", 2, 2, 0]);
  again.ack();
  await until(async () => (await jsm.streams.info("JOBS")).state.messages === 0);
  see("worked off", counts(await jsm.streams.info("JOBS")), [0, 4, 3]);
}

async function keyValue() {
  const kv = await new Kvm(js).create("notes");
  const first = await kv.put("a.color", "red");
  see("get", [(await kv.get("a.color")).string(), (await kv.get("a.color")).revision === first]);
  see("absent", await kv.get("nothing"), null);
  see("exists", await refusal(kv.create("a.color", "x")), 10071);
  see("grows", (await kv.update("a.color", "blue", first)) > first, true);
  see("stale", await refusal(kv.update("a.color", "x", first)), 10071);
  await kv.create("b", "\0NATS/1.0\r\n\r\n");
  see("any bytes", (await kv.get("b")).string(), "\0NATS/1.0\r\n\r\n");
  const watch = (await kv.watch())[Symbol.asyncIterator]();
  const change = async () => {
    const { value } = await watch.next();
    return [value.key, value.operation, value.length];
  };
  see("watched", [await change(), await change()]);
  await kv.delete("b");
  see("deleted", [await change(), (await kv.get("b")).operation], [["b", "DEL", 0], "DEL"]);
  see("keys", await take(await kv.keys()), ["a.color"]);
  await kv.create("b", "back");
  see("back", await change(), ["b", "PUT", 4]);
  await kv.purge("a.color");
  see("purged", await change(), ["a.color", "PURGE", 0]);
  see("values", (await kv.status()).values, 2);
  see("destroyed", await kv.destroy(), true);
  see("made anew", await (await new Kvm(js).create("notes")).get("b"), null);
}

async function history() {
  const kv = await new Kvm(js).create("log", { history: 3 });
  for (const value of "abcd") see("revision", await kv.put("k", value));
  see("history", texts(await take(await kv.history())), [..."bcd"]);
  see("earlier", (await kv.get("k", { revision: 2 })).string(), "b");
  await kv.purge("k");
  see("rolled up", (await take(await kv.history())).map((one) => one.operation), ["PURGE"]);
  await kv.put("k".repeat(1100), "v".repeat(100_000));
  see("large", (await kv.get("k".repeat(1100))).length, 100_000);
  const aging = await new Kvm(js).create("aging", { ttl: 200 });
  await aging.put("k", "v");
  await until(async () => (await aging.get("k")) === null);
}

async function objectStore() {
  const store = await new Objm(js).create("files");
  const blob = Buffer.alloc(6_000_000, "ringroad!");
  for (const name of "aab") see("chunks", (await store.putBlob({ name }, blob)).chunks);
  see("whole", blob.equals(await store.getBlob("a")), true);
  await store.delete("b");
  see("listed", (await store.list()).map((one) => [one.name, one.size]), [["a", blob.length]]);
  see("left", counts(await jsm.streams.info("OBJ_files")));
  await store.seal();
  see("sealed", await refusal(store.putBlob({ name: "c" }, Buffer.from("c"))), 10109);
}

for (const part of [core, streams, pulls, pushes, workQueue, keyValue, history, objectStore]) {
  await part();
}
await nc.close();
process.exit(0);
