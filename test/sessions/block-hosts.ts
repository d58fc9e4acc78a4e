/** A preload that cuts belt off from the addresses in `BLOCKED_HOSTS`. The machines still reach each other. */
import { Socket } from 'node:net';

const blocked = process.env.BLOCKED_HOSTS.split(' ');
const { connect } = Socket.prototype;

Socket.prototype.connect = function (...args) {
  if (!blocked.includes(args.flat()[0].host)) return connect.apply(this, args);
  this.connecting = true;
  setImmediate(() => this.destroy(Object.assign(new Error('connect EHOSTUNREACH'), { code: 'EHOSTUNREACH' })));
  return this;
};
