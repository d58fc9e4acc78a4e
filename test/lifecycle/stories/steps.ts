/** The vocabulary of stories. db starts on node1, and a second service on node2. */
export const DEPLOY = 'deploy --healthy-for 2s';
export const CREATE = 'backup create --to @bucket';
export const FROM = '--from @bucket --identity @key';
export const RESTORE = `backup restore latest ${FROM}`;
export const LAST_ONLY = '--keep last=1,daily=0,weekly=0';
export const WORKERS = ['node1', 'node2', 'node3'];
export const WRITE = { do: 'write' };
export const HEALTHY = { do: 'expect-healthy', isSetup: true };

/** A pattern that begins with `!` must not be printed. */
export const run = (belt, exit, ...prints) => ({ belt, exit, prints });
export const ok = (belt, ...prints) => run(belt, 0, ...prints);
export const quiet = (belt, ...prints) => ok(belt, '!warning:', ...prints);
export const refused = (...args) => ({ ...run(...args), isReadOnly: true });
export const killed = (belt) => ({ ...run(belt, 'killed'), isKilledAtStop: true });
export const byBob = (step) => ({ ...step, by: 'bob' });

export const wait = (seconds) => ({ do: 'wait', seconds });
export const edit = (service, set = {}) => ({ do: 'edit', service, set });
export const declare = (set) => ({ do: 'resize', set });
export const lose = (options) => ({ do: 'lose-machines', ...options });
export const powerOff = (node) => [wait(15), { do: 'power-off', node }, wait(30)];
/** The states are those of `world/engine-states.ts`. */
export const engineState = (node, state) => ({ do: 'engine-state', node, state });
export const POWER_ON = [{ do: 'power-on' }, wait(30)];

/** Makes the next requests that match `call` fail. `fault` has `skips`, `times`, and an exit `status` or an error `code`. */
export const breaks = (call, message, fault) => ({ do: 'break', call, message, times: 1, ...fault });
export const ALWAYS = { times: Number.POSITIVE_INFINITY };
export const REPAIR = { do: 'repair' };
/** Changes a setting of the simulated world. */
export const assume = (set) => ({ do: 'assume', set });

/** Leaves steps out of the transcript. A string is a command that must succeed. */
export const setUp = (...steps) =>
  steps.flat().map((step) => ({ ...(typeof step === 'string' ? ok(step) : step), isSetup: true }));
export const start = (...services) => setUp(...services.map((name) => edit(name)), DEPLOY, WRITE);
