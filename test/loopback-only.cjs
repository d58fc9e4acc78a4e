/**
 * A preload that fails every TCP connection to another computer before a packet or a DNS query is sent. The cloud fakes
 * and moto invent public addresses, which belong to strangers. It is CommonJS, because type stripping would slow down
 * the start of every belt process.
 */
const dns = require('node:dns/promises');
const { isIP, Socket } = require('node:net');
const { hostname, networkInterfaces } = require('node:os');

const LOOPBACK = /^((::ffff:)?127(\.\d+){1,3}|0\.0\.0\.0|::1?|localhost)$/i;

function isThisComputer(host) {
  if (LOOPBACK.test(host) || host === hostname()) return true;
  return Object.values(networkInterfaces()).some((addresses) => addresses.some(({ address }) => address === host));
}

/** The arguments are `(options)`, `(port, host)` or `(path)`. `net.connect()` passes them as one array. */
function targetOf(args) {
  const [first, second] = args.flat();
  if (typeof first === 'object') return first.path ? {} : first;
  return typeof second === 'string' ? { port: first, host: second } : {};
}

function notFound(host) {
  return Object.assign(new Error(`getaddrinfo ENOTFOUND ${host}`), { code: 'ENOTFOUND', hostname: host });
}

const { lookup } = dns;

dns.lookup = (host, options) =>
  isIP(host) || isThisComputer(host) ? lookup(host, options) : Promise.reject(notFound(host));

const { connect } = Socket.prototype;

Socket.prototype.connect = function (...args) {
  const { host, port } = targetOf(args);
  if (!host || isThisComputer(host)) return connect.apply(this, args);

  const error = isIP(host)
    ? Object.assign(new Error(`connect ENETUNREACH ${host}:${port}`), { code: 'ENETUNREACH', syscall: 'connect' })
    : notFound(host);
  this.connecting = true;
  process.nextTick(() => this.destroy(error));
  return this;
};
