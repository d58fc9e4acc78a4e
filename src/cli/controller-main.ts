/**
 * `belt --controller run|check INSTALLED WORK`: the controller's process on a manager. `templates/keeper/control.sh`
 * starts it with the encryption key on stdin. It skips the argument parser to keep a standby small.
 */
import { setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';
import { setMaxListeners } from 'node:events';
import { readFileSync } from 'node:fs';

import { asBeltError, BeltError, EXIT } from '../errors.ts';
import { agentsRouteTo, unpackSecrets } from '../operations/controller/manager-workspace.ts';
import { holdLogins } from '../ssh/logins.ts';
import { type Listener, SILENT } from '../workspace/listener.ts';
import { Workspace } from '../workspace/workspace.ts';
import { printable } from './output/printable.ts';
import { redact } from '../input/secrets.ts';
import { hiddenValues } from '../operations/controller/controller-secret.ts';
import { withKinds } from '../operations/run/with-kinds.ts';
import { ADDRESS_ATTEMPT_MS } from '../net/address-families.ts';

/** Tells `control.sh` to remove the controller from this machine. */
const UNINSTALLED = 75;
/** Messages that a check repeats are logged once in this time, ms. */
const REPEAT_MS = 600_000;

/** The values that the log must not contain. */
const hidden: string[] = [];
const log = (message: string): void => void process.stderr.write(`${printable(redact(message, hidden))}\n`);

function logListener(): Listener {
  const logged = new Set<string>();
  setInterval(() => logged.clear(), REPEAT_MS).unref();
  return {
    ...SILENT,
    tell: ({ code, message }) => {
      if (code === 'foreign_cluster' || code === 'file_effect' || logged.has(message)) return;
      if (code !== 'group_step' && code !== 'hook_says') logged.add(message);
      log(message);
    },
    // The operator approved these settings and programs before they were shipped.
    ask: ({ code }) => Promise.resolve(code === 'file_effects'),
  };
}

async function run(signal: AbortSignal): Promise<number> {
  const [mode, installed = '', work = ''] = process.argv.slice(3);
  const { BELT_ROOT: root = '', BELT_MACHINE: _id, BELT_ADDRESS: _address, ...inherited } = process.env;
  const paths = { root, installed, work };
  const key = readFileSync(0, 'utf8').trim();
  const own = unpackSecrets(paths, key, process.env['PATH'] ?? '');
  // Drivers and their SDKs read the process's own environment.
  Object.assign(process.env, own.env);
  process.chdir(own.cwd);
  const managerHost = (name: string): string | undefined => agentsRouteTo(root, name);
  const ports = { cwd: own.cwd, env: { ...inherited, ...own.env }, now: Date.now, signal, managerHost };
  const ws = new Workspace(
    withKinds(ports),
    mode === 'check' ? { ...logListener(), tell: SILENT.tell } : logListener(),
    {},
    'keep',
  );
  hidden.push(...hiddenValues(ws));
  if (mode === 'check') {
    await (await import('../operations/controller/verify-access.ts')).verifyAccess(ws);
    return EXIT.done;
  }
  using _logins = holdLogins();
  const { ControllerService } = await import('../operations/control-loop/controller-service.ts');
  const { SecretsWatch } = await import('../operations/control-loop/secrets-watch.ts');
  void new SecretsWatch(ws, paths, key, () => hidden.push(...hiddenValues(ws))).run();
  return (await new ControllerService(ws, own, root).run()) === 'uninstalled' ? UNINSTALLED : EXIT.done;
}

export async function main(): Promise<void> {
  setMaxListeners(0);
  setDefaultAutoSelectFamilyAttemptTimeout(ADDRESS_ATTEMPT_MS);
  const stop = new AbortController();
  process.on('SIGTERM', () => stop.abort(new BeltError('interrupted', 'Interrupted')));
  const code = await run(stop.signal).catch((error: unknown) => {
    if (stop.signal.aborted) return EXIT.done;
    log(asBeltError(error).message);
    return EXIT.failed;
  });
  process.exit(code);
}
