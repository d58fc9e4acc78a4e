/** Virtual time and simulated processes. A killed process gets no more timers, so it never runs again. */
import { AsyncLocalStorage } from 'node:async_hooks';
import timers from 'node:timers/promises';

const realImmediate = setImmediate;
const turn = () => new Promise((resolve) => realImmediate(resolve));

/** The simulated belt process that the running code belongs to. */
export const processes = new AsyncLocalStorage();
export const EPOCH = Date.UTC(2030, 0, 1);

class Timer {
  ref = () => this;
  unref = this.ref;

  constructor(at, act, owner) {
    this.at = at;
    this.act = act;
    this.owner = owner;
  }
}

class Clock {
  now = EPOCH;
  /** The next timer is last. */
  #timers = [];

  reset(now) {
    this.now = now;
    this.#timers = [];
  }

  /** A timer without an owner belongs to the simulated world. */
  after(ms, act, owner) {
    const timer = new Timer(this.now + Math.max(0, Math.ceil(ms) || 0), act, owner);
    this.#timers.splice(this.#timers.findLastIndex(({ at }) => at > timer.at) + 1, 0, timer);
    return timer;
  }

  sleep(ms) {
    return new Promise((resolve) => this.after(ms, resolve, processes.getStore()));
  }

  /** Advances time until `promise` settles. */
  async run(promise) {
    let isSettled = false;
    const end = () => (isSettled = true);
    promise.then(end, end);
    for (;;) {
      await turn();
      if (isSettled) return promise;
      let timer = null;
      do timer = this.#timers.pop();
      while (timer !== undefined && (timer.act === null || timer.owner?.hasEnded));
      if (timer === undefined) throw new Error('The simulation is waiting, but no timer is set');
      this.now = timer.at;
      processes.run(timer.owner, timer.act);
    }
  }
}

export const clock = new Clock();

/** Replaces every source of time in this Node.js process. */
export function installClock() {
  globalThis.Date = class extends Date {
    static now = () => clock.now;
    constructor(...args) {
      super(...(args.length === 0 ? [clock.now] : args));
    }
  };
  performance.now = () => clock.now - EPOCH;
  process.hrtime.bigint = () => BigInt(clock.now - EPOCH) * 1_000_000n;
  globalThis.setTimeout = (act, ms, ...args) => clock.after(ms, () => act(...args), processes.getStore());
  globalThis.setImmediate = (act) => setTimeout(act, 0);
  globalThis.setInterval = (act, ms) => {
    const handle = new Timer(0, act);
    const repeat = () => handle.act !== null && setTimeout(repeat, ms) && act();
    setTimeout(repeat, ms);
    return handle;
  };
  globalThis.clearTimeout = globalThis.clearInterval = (timer) => {
    if (timer) timer.act = null;
  };
  AbortSignal.timeout = (ms) => {
    const controller = new AbortController();
    setTimeout(() => controller.abort(new DOMException('The operation timed out', 'TimeoutError')), ms);
    return controller.signal;
  };
  timers.setTimeout = (ms, value, { signal } = {}) =>
    new Promise((resolve, reject) => {
      const abort = () => reject(new DOMException('The operation was aborted', 'AbortError'));
      if (signal?.aborted) return abort();
      signal?.addEventListener('abort', abort);
      setTimeout(() => {
        signal?.removeEventListener('abort', abort);
        resolve(value);
      }, ms);
    });
}
