/**
 * A preload that counts a command's connections and sequential round trips without a clock. It holds back every
 * response until all open requests have theirs and the process has nothing left to do, and then delivers them together.
 * Each delivery is one round trip. At exit, it writes the requests of each round as JSON to `ROUND_TRIPS_FILE`.
 *
 * Calls to agents are counted exactly, because their frames are readable. HTTP and SSH connections count as waiting
 * from a write until the next bytes arrive. The command's long timers are slowed down, so that a busy machine adds no
 * renewal, retry or expiry to the count.
 *
 * With `BELT_SSH_PROXY`, SSH is only counted until the tunnel is open. The calls inside it are then counted as usual.
 * The file also has the number of restic processes that belt has served, and in how many groups that did not overlap.
 */
const { writeFileSync } = require('node:fs');
const http2 = require('node:http2');
const { Socket } = require('node:net');

const file = process.env.ROUND_TRIPS_FILE;
// Child processes are not measured.
delete process.env.ROUND_TRIPS_FILE;

const FRAME = { headerBytes: 6, request: 1, answer: 2, event: 3 };
/** Some SSH messages get no response, and a response that is held for longer would run into belt's timeouts. */
const PATIENCE_MS = { ssh: 150, call: 10_000 };
const SLOWDOWN = { factor: 20, fromMs: 500 };
const now = performance.now.bind(performance);
const LOCAL_WORK = /^(FSReq|FileHandle|CloseReq|GetAddrInfo|Immediate)/;

const connections = [];
const rounds = [];
const restic = { runs: 0, groups: 0 };
let isTunnelOpen = false;
/** What was sent since the last delivery. */
let sent = [];
/** The deliveries that are due, each after some more rounds. */
let held = [];
/** When each unanswered request stops holding up the others. */
const awaited = new Map();
let timer = null;
let quietTurns = 0;

function schedule() {
  quietTurns = 0;
  timer ??= setTimeout(check, 2);
}

function check() {
  const isWaiting = [...awaited.values()].some((until) => until > now());
  const isBusy = process.getActiveResourcesInfo().some((name) => LOCAL_WORK.test(name));
  quietTurns = isWaiting || isBusy ? 0 : quietTurns + 1;
  timer = null;
  if (held.length === 0) return;
  if (quietTurns < 5) timer = setTimeout(check, 2);
  else deliver();
}

function deliver() {
  if (sent.length > 0) rounds.push(sent);
  const due = held.filter(({ after }) => after === undefined);
  const later = held.filter(({ after }) => after !== undefined);
  sent = later.map(({ after }) => after);
  held = later.map(({ act }) => ({ act }));
  for (const { act } of due) act();
  schedule();
}

function hold(act, after) {
  held.push({ act, after });
  schedule();
}

function send(key, label, patienceMs) {
  if (label !== null) sent.push(label);
  awaited.set(key, now() + patienceMs);
  schedule();
}

/** Returns a function that takes bytes, and calls `onFrame` with the type and content of each complete JSON frame. */
function frameReader(onFrame) {
  let bytes = Buffer.alloc(0);
  return (chunk) => {
    bytes = Buffer.concat([bytes, chunk]);
    while (bytes.length >= FRAME.headerBytes && bytes.length >= 4 + bytes.readUInt32BE(0)) {
      const end = 4 + bytes.readUInt32BE(0);
      if (bytes[5] <= FRAME.event) onFrame(bytes[5], JSON.parse(bytes.subarray(FRAME.headerBytes, end)));
      bytes = bytes.subarray(end);
    }
  };
}

const readable = (text) => text.replace(/%[2-7][0-9A-F]/g, decodeURIComponent).slice(0, 120);

function describeCall({ call, params }) {
  const subject = params.name ?? (params.path ? `${params.method} ${params.path}` : JSON.stringify(params));
  return readable(`${call} ${subject}`);
}

function watch(socket, target) {
  const name = `${connections.push(target)}`;
  const { emit, push, write } = socket;
  const isCalls = () => socket.alpnProtocol === 'belt/1';
  const carriesTunnel = () => isTunnelOpen && !socket.encrypted;
  if (process.env.BELT_SSH_PROXY && socket.encrypted) isTunnelOpen = true;
  const readRequests = frameReader((type, body) => {
    if (type === FRAME.request) send(`${name} ${body.id}`, `#${name} ${describeCall(body)}`, PATIENCE_MS.call);
  });
  const readAnswers = frameReader((_type, body) => awaited.delete(`${name} ${body.id}`));
  send(name, `#${name} connect ${target}`, PATIENCE_MS.call);

  socket.emit = (event, ...args) => {
    if (event === 'close') for (const key of awaited.keys()) if (key.split(' ')[0] === name) awaited.delete(key);
    if (event !== 'secureConnect') return emit.call(socket, event, ...args);
    awaited.delete(name);
    hold(() => emit.call(socket, event, ...args), `#${name} TLS`);
    return true;
  };
  socket.write = (chunk, ...args) => {
    if (carriesTunnel()) return write.call(socket, chunk, ...args);
    const line = /^(GET|HEAD|PUT|POST|DELETE) \S+/.exec(chunk.slice(0, 150).toString())?.[0] ?? null;
    if (isCalls()) readRequests(Buffer.from(chunk));
    else if (socket.encrypted) send(name, line && `#${name} ${readable(line)}`, PATIENCE_MS.call);
    else send(name, sent.includes(`#${name} data`) ? null : `#${name} data`, PATIENCE_MS.ssh);
    return write.call(socket, chunk, ...args);
  };
  socket.push = (chunk) => {
    if (carriesTunnel()) return push.call(socket, chunk);
    if (isCalls() && chunk !== null) readAnswers(chunk);
    else awaited.delete(name);
    hold(() => socket.destroyed || push.call(socket, chunk));
    return true;
  };
}

/** belt serves each restic process with an HTTP/2 server of its own. */
function watchRestic() {
  const { createServer } = http2;
  let running = 0;
  const onSession = (session) => {
    restic.runs += 1;
    if (running === 0) restic.groups += 1;
    running += 1;
    session.once('close', () => (running -= 1));
  };
  http2.createServer = (...args) => createServer(...args).on('session', onSession);
}

function slowDownTimers() {
  performance.now = () => now() / SLOWDOWN.factor;
  for (const name of ['setTimeout', 'setInterval']) {
    const start = globalThis[name];
    const slowed = (ms) => (ms >= SLOWDOWN.fromMs ? Math.min(ms * SLOWDOWN.factor, 2 ** 31 - 1) : ms);
    globalThis[name] = (act, ms, ...args) => start(act, slowed(ms), ...args);
  }
}

if (file !== undefined) {
  slowDownTimers();
  watchRestic();
  const { connect } = Socket.prototype;
  Socket.prototype.connect = function (...args) {
    const [{ host, port }] = args.flat();
    // `connect` restores the socket's own `write`.
    connect.apply(this, args);
    if (port !== undefined) watch(this, `${host}:${port}`);
    return this;
  };
  process.on('exit', () => writeFileSync(file, JSON.stringify({ connections, rounds, restic })));
}
