/** A preload that cuts belt off from the addresses in `BLOCKED_HOSTS`. The machines still reach each other. */
import { readFileSync } from 'node:fs';
import { Socket } from 'node:net';

const blocked = process.env.BLOCKED_HOSTS.split(' ');
const { connect } = Socket.prototype;

/** With `BLOCKED_UNTIL_EPOCH`, the route returns when the folder has recorded a rebuild into that epoch. */
function hasRouteReturned() {
  const epoch = process.env.BLOCKED_UNTIL_EPOCH;
  return (
    epoch && Number(/"epoch":\s*(\d+)/.exec(readFileSync('.belt/default/agents.json', 'utf8'))[1]) >= Number(epoch)
  );
}

Socket.prototype.connect = function (...args) {
  if (!blocked.includes(args.flat()[0].host) || hasRouteReturned()) return connect.apply(this, args);
  this.connecting = true;
  setImmediate(() => this.destroy(Object.assign(new Error('connect EHOSTUNREACH'), { code: 'EHOSTUNREACH' })));
  return this;
};
