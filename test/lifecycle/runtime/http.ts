/** HTTP without sockets: belt's servers for the Docker CLI and restic, and its few plain requests. */
import { EventEmitter } from 'node:events';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import net from 'node:net';
import { Duplex, Readable } from 'node:stream';

import { processes } from './clock.ts';

class UnixServer extends EventEmitter {
  constructor(handler) {
    super();
    this.handler = handler;
  }

  listen(path) {
    processes.getStore().servers.set(path, this);
    queueMicrotask(() => this.emit('listening'));
    return this;
  }

  post(url, body) {
    const request = Object.assign([JSON.stringify(body)], { method: 'POST', url, headers: {} });
    return new Promise((end) => this.handler(request, { writeHead: () => ({ end }) }));
  }

  close() {
    return { closeAllConnections: () => undefined };
  }

  async [Symbol.asyncDispose]() {}
}

/** The controller's listener for invited machines, without TLS. */
class FormServer extends UnixServer {
  listen() {
    this.process = processes.getStore();
    return super.listen('https');
  }

  address() {
    return {};
  }

  post(url, form, remoteAddress) {
    const body = String(new URLSearchParams(form));
    const headers = { 'content-length': body.length };
    const request = Object.assign([body], { method: 'POST', url, headers, socket: { remoteAddress } });
    return new Promise((end) =>
      processes.run(this.process, () => this.handler(request, { setHeader() {}, writeHead: () => ({ end }), end })),
    );
  }

  close() {
    this.process.servers.delete('https');
    return super.close();
  }
}

/** The callbacks of the clients that wait for a server, by the preface that they have sent. */
const dialing = new Map();
let prefaces = 0;

class Http2Server extends EventEmitter {
  constructor() {
    super();
    this.on('connection', (socket) => socket.once('data', (preface) => dialing.get(String(preface))(this)));
  }

  /** A request that the server cancels has status 500. */
  send(method, path, text) {
    const chunks = [];
    let status = 500;
    return new Promise((resolve) => {
      const exchange = new Duplex({ read() {}, write: (chunk, _encoding, done) => chunks.push(chunk) && done() });
      exchange.respond = (headers, { endStream }) => {
        status = headers[':status'];
        if (endStream) exchange.end();
      };
      exchange.on('close', () => resolve({ status, content: Buffer.concat(chunks).toString() }));
      exchange.push(text);
      exchange.push(null);
      this.emit('stream', exchange, { ':method': method, ':path': path });
    });
  }
}

/** Resolves with the server that reads what `write` sends. */
export function dialHttp2(write) {
  const preface = `PRI ${++prefaces}`;
  const server = new Promise((resolve) => dialing.set(preface, resolve));
  write(preface);
  return server.finally(() => dialing.delete(preface));
}

function request(target, onResponse) {
  const outgoing = new EventEmitter();
  if (typeof onResponse === 'function') outgoing.on('response', onResponse);
  const respond = (text) => {
    const response = Readable.from(text?.length ? [text] : [], { objectMode: false });
    const socket = { setKeepAlive() {}, setTimeout() {} };
    outgoing.emit('response', Object.assign(response, { statusCode: text === null ? 404 : 200, socket }));
  };
  const fail = (error) => outgoing.emit('error', error);
  const end = (body) => void processes.getStore().io.http(target, body).then(respond, fail);
  return Object.assign(outgoing, { end, setTimeout() {}, destroy() {} });
}

export function installHttp() {
  http.request = request;
  // No CA answers here.
  https.request = request;
  http.createServer = (handler) => new UnixServer(handler);
  net.createServer = http.createServer;
  net.connect = (target) => processes.getStore().io.greet(target);
  https.createServer = (_options, handler) => new FormServer(handler);
  http2.createServer = () => new Http2Server();
}
