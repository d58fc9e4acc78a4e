/** Histories of withdrawn access, and a former holder who tries a copy of every credential after each command. */
import { createHmac, hash, X509Certificate } from 'node:crypto';

import { Random } from '../sim/random.ts';
import { KEY } from './backup-year.ts';
import { identityToRecipient } from './runtime/age.ts';
import { files, ROOT, writeFile } from './runtime/files.ts';
import { CREATE, declare, HEALTHY, setUp, start, wait } from './stories/steps.ts';
import { accepts, dockerKeys, recordCertificate, trusts } from './world/authority.ts';

const hmac = (key, text) => createHmac('sha256', key).update(text).digest('hex');
const digest = (text) => hash('sha256', text.trim()).slice(0, 16);
const pemsIn = (text) => text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
const blobOf = (line) => line.trim().split(' ')[1];
const backupsIn = (bucket) => Object.keys(bucket).filter((key) => /\/state\/.*\.age$/.test(key));
const currentDocker = (world) => dockerKeys(world, { method: 'GET' }, new URLSearchParams());

/** `id` is the text with which `belt access` names a credential. `opens` returns what it gives access to now. */
const KINDS = {
  CA: {
    id: (root) => `CA key ${digest(root)}`,
    opens: ({ state }, root) => (trusts(state.access, root) ? ['the managers'] : []),
  },
  certificate: {
    id: (pem) => new X509Certificate(pem).serialNumber.toLowerCase().replace(/^0+/, ''),
    opens: ({ state }, pem) => (accepts(state.access, pem) ? ['the managers'] : []),
  },
  'SSH key': {
    id: (blob) => hash('sha256', Buffer.from(blob, 'base64'), 'base64').replace(/=+$/, ''),
    opens: ({ machines }, blob) =>
      machines.flatMap(({ name, sshKeys }) => (sshKeys.map(blobOf).includes(blob) ? name : [])),
  },
  'backup key': {
    id: (key) => hmac(hmac(key, 'belt backup'), 'key id').slice(0, 16),
    async opens({ bucket }, key) {
      const recipient = await identityToRecipient(key);
      return backupsIn(bucket).filter((name) => bucket[name].slice(0, 200).includes(recipient));
    },
  },
  'Docker CA': {
    id: (root) => `Docker CA key ${digest(root)}`,
    opens: (world, root) => (currentDocker(world).TLSInfo.TrustRoot === root ? ['Docker'] : []),
  },
  'Docker token': {
    opens: (world, token) => (Object.values(currentDocker(world).JoinTokens).includes(token) ? ['Docker'] : []),
  },
};

function copyEverything({ world, credentials }) {
  const add = (kind, secrets) => {
    for (const secret of secrets) credentials[secret] ??= { kind, secret, earlier: null };
  };
  for (const [file, { text }] of files) {
    if (!file.includes('/shop/') || file.includes('before-import')) continue;
    if (/\/ca\.crt(\.next)?$/.test(file)) add('CA', pemsIn(text));
    if (file.endsWith('/operator.crt')) add('certificate', pemsIn(text));
    if (/\/ssh_key(\.new|\.old)?\.pub$/.test(file)) add('SSH key', [blobOf(text)]);
    if (file.endsWith('/backup.key')) add('backup key', text.match(/AGE-SECRET-KEY-\w+/g));
  }
  if (world.managers.length === 0) return;

  const { TLSInfo, JoinTokens } = currentDocker(world);
  add('Docker CA', [TLSInfo.TrustRoot]);
  add('Docker token', Object.values(JoinTokens));
}

/** `earlier` has the backups that existed when the credential was withdrawn. They stay readable. */
async function tryEverything(simulation) {
  const { world, ledger, credentials } = simulation;
  const { stdout } = await simulation.step({ belt: 'access --json' });
  copyEverything(simulation);
  if (ledger.violation !== null) return;

  const { holders, unknown } = JSON.parse(stdout.slice(0, stdout.indexOf('\n}') + 2));
  for (const { kind, secret, earlier } of Object.values(credentials)) {
    const opened = await KINDS[kind].opens(world, secret);
    const id = KINDS[kind].id?.(secret);
    const entries = holders.filter(({ by }) => by.includes(id));
    const fail = (what) => ledger.fail('former-holder', `The ${kind} ${id ?? ''} ${what}`);

    const forbidden = opened.filter((one) => earlier !== null && !earlier.includes(one));
    if (forbidden.length > 0) fail(`was withdrawn, but opens ${forbidden}`);
    if (id === undefined) continue;
    const isCovered = kind === 'certificate' && holders.some(({ by }) => by.startsWith('unlisted certificates'));
    if (opened.length > 0 && entries.length + unknown.length === 0 && !isCovered)
      fail(`opens ${opened}, but is not listed`);
    // The current backup key may have no backup yet.
    if (opened.length === 0 && entries.some(({ by, status }) => status === 'active' && !by.startsWith('backup key')))
      fail('is listed, but opens nothing');
  }
}

function discard(operator) {
  for (const file of files.keys()) if (file.startsWith(`${ROOT}/${operator}/shop/.belt`)) files.delete(file);
}

/** Runs a command, and then its printed advice. After a kill or a refusal, that is the command itself. */
async function runToEnd(simulation, { command: belt, kill, discards }, onSuccess = () => {}) {
  let command = belt;
  for (let attempt = 0; attempt < 4 && simulation.ledger.violation === null; attempt += 1) {
    const during = attempt === 0 && kill ? { change: kill, step: { do: 'kill' } } : undefined;
    const { exit, output } = await simulation.step({ belt: command, during });
    copyEverything(simulation);
    if (exit === 0) return onSuccess();

    if (exit === 3) await tryEverything(simulation);
    if (discards) discard('alice');
    for (const step of [{ do: 'power-on' }, wait(130)]) await simulation.step(step);
    command = exit === 3 && output.includes('next: belt access finish') ? 'access finish' : command;
  }
  simulation.ledger.fail('stuck', `belt ${belt} and its advice did not succeed`);
}

export const HOLDER_EVENTS = {
  'simulate-access': (simulation) => {
    const folder = files.keys().find((file) => file.startsWith(`${ROOT}/alice/`) && file.endsWith('/ca.crt'));
    const access = { roots: pemsIn(files.get(folder).text), isRotating: false, issued: [], revoked: [], backups: {} };
    Object.assign(simulation.world.state, { access, checksSshKeys: true });
    Object.assign(simulation, { credentials: {}, savedKeys: [] });
    discard('bob');
    recordCertificate(access, files.get(folder.replace('ca.crt', 'operator.crt')).text);
  },
  /** The operator keeps a copy of the key file of each backup. */
  'back-up-with-key': async (simulation) => {
    const { stdout } = await simulation.step({ belt: CREATE, exit: 0 });
    const file = files.keys().find((one) => one.startsWith(`${ROOT}/alice/shop/`) && one.endsWith('/backup.key'));
    simulation.savedKeys.push({ id: /\d{8}-\d{6}/.exec(stdout)?.[0], text: files.get(file)?.text });
  },
  /** `kinds` are those that the command takes away. `of` selects the certificate in one directory instead. */
  withdraw: async (simulation, step) => {
    const { world, credentials } = simulation;
    copyEverything(simulation);
    const named = step.of && files.get(`${ROOT}/alice/shop/${step.of}/operator.crt`)?.text.trim();
    const taken = Object.values(credentials).filter(
      ({ kind, secret }) => step.kinds?.includes(kind) || secret === named,
    );

    await runToEnd(simulation, step, () => {
      for (const one of taken) one.earlier ??= backupsIn(world.bucket);
    });
    await tryEverything(simulation);
  },
  /** Loses every machine and folder, and restores a backup with only the key file of its time. */
  'restore-with-old-key': async (simulation, { at, ...step }) => {
    const { id, text } = simulation.savedKeys[at % simulation.savedKeys.length];
    await simulation.step({ do: 'lose-machines' });
    writeFile(KEY, text);

    await runToEnd(simulation, { ...step, command: `backup restore ${id} --from @bucket --identity @key --create` });
    await tryEverything(simulation);
    await simulation.step({ belt: 'apply --revert', exit: 0 });
  },
};

const ALL = Object.keys(KINDS);

function operations(random, hasStore) {
  const faults = () => ({
    kill: random.chance(0.4) ? random.int(1, 30) : undefined,
    discards: hasStore && random.chance(0.5),
  });
  const withdraw = (belt, taken) => [
    ...(random.chance(0.25) ? [{ do: 'power-off', node: 'node3' }, wait(30)] : []),
    { do: 'withdraw', command: belt, ...taken, ...faults() },
    { do: 'power-on' },
    wait(30),
  ];
  let people = 0;

  const certificate = (name = `person${++people}`) => [
    { belt: `certs operator ${name} --role ${random.pick(['operator', 'reader'])}`, exit: 0 },
    { do: 'back-up-with-key' },
    ...withdraw(`certs revoke ${name}`, { of: name }),
  ];
  const member = () => [
    declare({ members: { alice: 'operator', bob: 'operator' } }),
    { belt: 'apply --revert', exit: 0 },
    { belt: 'swarm nodes', by: 'bob', exit: 0 },
    { do: 'back-up-with-key' },
    declare({ members: { alice: 'operator' } }),
    ...withdraw('apply --revert --timeout 2m', { kinds: ALL.filter((kind) => kind !== 'certificate') }),
  ];
  const restore = () => [
    { do: 'restore-with-old-key', at: random.int(0, 9), kill: random.chance(0.4) ? random.int(20, 110) : undefined },
  ];
  return [
    certificate,
    () => withdraw('ssh-key rotate', { kinds: ['SSH key'] }),
    () => withdraw('certs rotate --timeout 30s', { kinds: ['CA'] }),
    () => withdraw('backup create --new-key', { kinds: ['backup key'] }),
    hasStore ? member : () => withdraw('access lock-out --timeout 30s', { kinds: ALL }),
    () => [{ do: 'back-up-with-key' }],
    restore,
    restore,
  ];
}

/** Odd seeds have a store. */
export function generateWithdrawals(seed, count) {
  const random = new Random(seed, 'access');
  const hasStore = seed % 2 === 1;
  const all = operations(random, hasStore);
  const steps = [
    ...start('db'),
    { do: 'simulate-access' },
    ...(hasStore ? setUp(declare({ members: { alice: 'operator' } }), 'apply') : []),
    { do: 'back-up-with-key' },
    ...Array.from({ length: count }, () => random.pick(all)()).flat(),
    HEALTHY,
  ];
  return { steps };
}
