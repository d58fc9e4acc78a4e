/** The controller's files on the managers. `belt keep --once` and `duties.ts` run with its setup. */
import { gunzipSync, gzipSync } from 'node:zlib';

import { packTar, unpackTar } from 'modern-tar';

import { decryptSecrets } from '../../../src/swarm/controller/secrets.ts';
import { clock } from '../runtime/clock.ts';
import { writeFile } from '../runtime/files.ts';
import { ShellExit } from './shell-exit.ts';

const KEY = '0'.repeat(64);
const WEBHOOK = { name: 'notify.webhook', value: 'http://webhook.invalid/', label: 'The webhook' };

/** `templates/keeper/manage.sh`. With `crash`, an uploaded controller logs that text and never becomes active. */
export async function manageController(machine, action, stdin, crash) {
  if (action === 'key') return KEY;
  if (action === 'log') return machine.controller?.crash ?? '';
  if (action === 'revision') return machine.controller?.revision ?? '';
  if (action === 'staged') return machine.staged?.revision ?? '';
  if (action === 'secrets' || action === 'pack') {
    if (!machine.controller) throw new ShellExit('No such file or directory');
    return machine.controller[action];
  }

  if (action === 'stage') {
    machine.staged = { pack: stdin.toString('base64'), crash };
    for (const { header, data } of await unpackTar(gunzipSync(stdin)))
      machine.staged[header.name] = Buffer.from(data).toString();
  }
  if (action === 'configure') {
    const secrets = gunzipSync(stdin).toString();
    const files = Object.entries({ revision: machine.controller.revision, secrets });
    const archive = await packTar(
      files.map(([name, body]) => ({ header: { name, size: body.length, mtime: new Date(0) }, body })),
    );
    machine.controller = { ...machine.controller, secrets, pack: gzipSync(archive).toString('base64') };
  }
  if (action === 'replace') machine.replaced = machine.controller;
  if (action === 'revert' && machine.replaced)
    Object.assign(machine, { staged: machine.controller, controller: machine.replaced });
  if (['activate', 'replace'].includes(action)) machine.controller = machine.staged;
  if (['activate', 'replace', 'discard', 'remove'].includes(action)) delete machine.staged;
  if (['stage', 'activate', 'revert', 'discard', 'remove'].includes(action)) delete machine.replaced;
  if (action === 'remove') delete machine.controller;
  return '';
}

/** A manager that has missed an update keeps its files, but the installation no longer lists it. */
export function activeManager(world) {
  const { managers = {} } = JSON.parse(world.belt.notes.controller?.text ?? 'null') ?? {};
  const running = world.managers
    .map((node) => world.hostOf(node))
    .filter((one) => one?.controller && !one.controller.crash);
  return running.find(({ name }) => name in managers) ?? running[0];
}

/** The record that a running controller keeps current, or undefined if none runs. */
export function controllerActivity(world) {
  const active = activeManager(world)?.name;
  const problem = world.state.checkProblem ?? null;
  return (
    active && {
      text: JSON.stringify({
        active,
        heartbeatAt: activeManager(world).controller.stoppedAt ?? clock.now,
        checkedAt: clock.now,
        problem,
      }),
    }
  );
}

/** Decrypts the active controller's setup into `home`, and returns the variables with which belt reads it. */
export function controllerEnvironment(world, home) {
  const manager = activeManager(world);
  if (manager === undefined) return {};

  const setup = JSON.parse(Buffer.from(decryptSecrets(manager.controller.secrets, KEY).files['setup.json'], 'base64'));
  if (world.state.notices) setup.secrets.push(WEBHOOK);
  writeFile(`${home}/setup.json`, JSON.stringify(setup));
  return { BELT_CONTROLLER: manager.name };
}
