/** What the controller on a manager reads from its decrypted setup. */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';

import { redact, secretsIn, secretValues } from '../../input/secrets.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type ControllerSetup, parseSetup, SETUP_FILE } from './setup.ts';

/** Null on an operator's computer. */
export function ownSetup({ ports }: Pick<WorkspaceView, 'ports'>): ControllerSetup | null {
  const file = path.join(ports.cwd, '..', SETUP_FILE);
  return ports.env['BELT_CONTROLLER'] && existsSync(file) ? parseSetup(JSON.parse(readFileSync(file, 'utf8'))) : null;
}

/** The value that `ensureController` stored under `name`. Null if there is none, and on an operator's computer. */
export function controllerSecret(ws: Pick<WorkspaceView, 'ports'>, name: string): string | null {
  return ownSetup(ws)?.secrets.find((secret) => secret.name === name)?.value ?? null;
}

/** The values to remove from the controller's log and from the errors that it stores in the cluster. */
export function hiddenValues(ws: Pick<WorkspaceView, 'ports'>): string[] {
  const { hook = null, secrets = [] } = ownSetup(ws) ?? {};
  const named = { hook, ...Object.fromEntries(secrets.map(({ name, value }) => [name, value])) };
  return secretValues({ ...ws.ports.env, ...named }, Object.keys(named));
}

/** Returns a function that removes secrets from a message, before the message is stored or sent. */
export function redactorOf(ws: Pick<WorkspaceView, 'ports'>): (message: string) => string {
  const secrets = ws.ports.env['BELT_CONTROLLER'] ? hiddenValues(ws) : secretsIn(ws.ports.env);
  return (message) => redact(message, secrets);
}
