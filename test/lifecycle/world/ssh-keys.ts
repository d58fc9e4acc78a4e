/** The keys that machines accept. Until belt first edits any, every key logs in. */
import { BeltError } from '../../../src/errors.ts';

const blobOf = (line) => line.split(' ')[1];
const variable = (script, name) => new RegExp(`^${name}=(?:'([^']*)'|(\\S*))`, 'm').exec(script).slice(1).join('');

export function checkSshKey(world, machine, { publicKey }) {
  // A server's owner has authorized the key with which belt first logs in.
  machine.sshKeys ??= [publicKey];
  if (machine.sshKeys.some((line) => blobOf(line) === blobOf(publicKey))) return;
  if (world.state.checksSshKeys)
    throw new BeltError('ssh_auth', `${machine.name} rejected the key`, { machine: machine.name });
}

export function authorizeSshKey(machine, script) {
  const line = variable(script, 'line');
  const others = (machine.sshKeys ?? []).filter((one) => one !== line);
  machine.sshKeys = machine.hasKey ? [...others, line] : undefined;
}

export function editSshKeys({ world, machine, script }) {
  const old = variable(script, 'old').split(' ');
  const next = variable(script, 'new');
  const remove = variable(script, 'remove');
  const appended = variable(script, 'append').split('\n').filter(Boolean);
  const has = (blob) => machine.sshKeys.some((line) => blobOf(line) === blob);
  if (next !== '' || remove !== '') world.state.checksSshKeys = true;

  const followed = old.some(has) && !has(next) ? [`ssh-ed25519 ${next}`] : [];
  const kept = machine.sshKeys.filter((line) => !remove.includes(`:${blobOf(line)}`));
  machine.sshKeys = [...kept, ...followed, ...appended];

  const lines = machine.sshKeys.map((line) => `belt: key ${line}\n`);
  return `belt: file ${variable(script, 'login')} .ssh/authorized_keys\n${lines.join('')}belt: end\n`;
}
