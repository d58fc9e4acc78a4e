/** Histories of granted and withdrawn access on real agents and S3. The former holder tries everything after each command. */
import { copyFileSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { expect } from 'vitest';

import { bucketFiles } from '../../src/files/file-store.ts';
import { ObjectStore } from '../../src/files/object-store.ts';
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { Random } from '../sim/random.ts';
import { KEY } from '../stores/servers.ts';
import { startTeam } from '../team/team.ts';
import { FormerHolder } from './former-holder.ts';

const DESTINATION = 's3://backups/data';
const DIE_AT = fileURLToPath(new URL('../crash/die-at.ts', import.meta.url));
const SHARED = ['CA', 'SSH key', 'backup key', 'certificate'];

class History {
  log = [];
  /** The backups, each with the key file of its time. */
  backups = [];
  #count = 0;

  constructor(team, random, hasStore) {
    const bucket = { bucket: 'backups', endpoint: team.proxy.url, region: 'us-east-1' };
    const objects = new ObjectStore(bucket, KEY, new AbortController().signal);
    Object.assign(this, { team, random, hasStore, checkout: team.checkout('admin') });
    this.holder = new FormerHolder(path.join(team.root, 'thief'), bucketFiles(objects, 'data', DESTINATION));
  }

  name = (prefix) => `${prefix}${++this.#count}`;

  /** With a store, the checkout is often discarded. */
  async belt(command, options) {
    if (this.hasStore && this.random.chance(0.5)) this.checkout = this.team.checkout('admin');
    this.checkout.pull();
    if (this.team.file.backup?.recipients || this.team.file.ssh_keys?.length)
      await this.checkout.done('cluster config --trust --yes');
    const result = await this.checkout.belt(command, options);
    this.log.push(`belt ${command}  # ${result.code ?? 'killed'}\n${result.stdout}${result.stderr}`);
    this.holder.copyFolder(this.checkout.keys);
    return result;
  }

  async done(command) {
    const result = await this.belt(command);
    expect(result.code, this.log.slice(-4).join('\n')).toBe(0);
    return result;
  }

  async check() {
    const { code, stdout, stderr } = await this.checkout.belt('access --json');
    this.holder.copyFolder(this.checkout.keys);
    expect([0, 3], stderr).toContain(code);

    const machines = (await this.team.list()).map(({ name, publicIpv4, sshPort, sshUser }) => ({
      name,
      host: publicIpv4,
      sshPort,
      sshUser,
    }));
    const access = JSON.parse(stdout.slice(0, stdout.indexOf('\n}') + 2));
    expect(await this.holder.findLies(access, machines), `${this.log.slice(-6).join('\n')}\n${stdout}`).toEqual([]);
    return access;
  }

  /** Runs a command that takes `credentials` away. After a fault, the operator follows the printed advice. */
  async withdraw(command, credentials, fault) {
    if (fault === 'off') await this.done('stop node1 --yes');
    const more = fault === 'kill' ? { NODE_OPTIONS: `--import=${DIE_AT}`, BELT_DIE_AT: this.random.int(10, 150) } : {};
    const { code } = await this.belt(command, { more });
    if (code === 0) await this.holder.withdraw(credentials);
    if (fault === undefined) expect(code, this.log.at(-1)).toBe(0);
    if (fault === 'off' && code !== 0) await this.check();

    if (fault === 'off') await this.done('start node1');
    if (code !== 0) await this.done(code === 3 ? 'access finish' : command);
    if (code !== 0) await this.holder.withdraw(credentials);
  }

  async backUp() {
    const name = this.name('backup');
    await this.done(`backup create --to ${DESTINATION} --name ${name} --yes`);
    const key = path.join(this.team.root, `${name}.key`);
    copyFileSync(path.join(this.checkout.keys, 'backup.key'), key);
    this.backups.push({ name, key });
  }
}

async function issue(history, role) {
  const name = history.name(role);
  await history.done(`certs operator ${name} --role ${role}`);
  const read = (file) => readFileSync(path.join(history.checkout.folder, name, file), 'utf8');
  return { name, credential: history.holder.addCertificate(read('operator.crt'), read('operator.key')) };
}

/** Each operation gives access, takes a backup that still has it, and takes it away. */
export const OPERATIONS = {
  async revoke(history, fault) {
    const { name, credential } = await issue(history, history.random.chance(0.5) ? 'reader' : 'operator');
    await history.backUp();
    await history.check();
    await history.withdraw(`certs revoke ${name}`, [credential], fault);
  },
  rotateSshKey: (history, fault) => history.withdraw('ssh-key rotate --yes', history.holder.ofKinds('SSH key'), fault),
  rotateAuthority(history, fault) {
    const timeout = fault === 'off' ? ' --timeout 2s' : '';
    return history.withdraw(`certs rotate --yes${timeout}`, history.holder.ofKinds('CA', 'certificate'), fault);
  },
  async personalSshKey(history, fault) {
    const { privateKey, publicKey } = generateSshKeyPair(history.name('person'));
    const credential = history.holder.addSshKey(privateKey, publicKey, 'personal SSH key');
    history.team.file.ssh_keys = [publicKey];
    await history.done('apply --yes');
    await history.backUp();
    expect((await history.check()).holders.map(({ by }) => by).join()).toContain(credential.id);

    history.team.file.ssh_keys = [];
    await history.withdraw('apply --yes --revert --timeout 20s', [credential], fault);
  },
  async recipient(history, fault) {
    const secret = await generateX25519Identity();
    const credential = await history.holder.addAgeKey(secret);
    const schedule = { to: DESTINATION, every: '24h' };
    history.team.file.backup = { ...schedule, recipients: [await identityToRecipient(secret)] };
    await history.done('apply --yes');
    await history.backUp();
    await history.check();

    history.team.file.backup = history.random.chance(0.5) ? schedule : 'off';
    const leaving = [credential, ...history.holder.ofKinds('backup key')];
    await history.withdraw('apply --yes --revert --timeout 20s', leaving, fault);
    await history.backUp();
  },
  /** Without a store, a copy of the folder takes the member's place. */
  async stolenComputer(history, fault) {
    const { team, holder } = history;
    const timeout = fault === 'off' ? ' --timeout 2s' : '';
    if (!history.hasStore) return history.withdraw(`access lock-out --yes${timeout}`, holder.ofKinds(...SHARED), fault);

    const name = history.name('member');
    const secret = await generateX25519Identity();
    team.people[name] = { secret, key: await identityToRecipient(secret) };
    team.file.members[name] = team.people[name].key;
    await history.done('apply --yes');
    const theirs = team.checkout(name);
    await theirs.done('swarm nodes');
    holder.copyFolder(theirs.keys);
    const credential = await holder.addAgeKey(secret, name);
    await history.backUp();
    await history.check();

    delete team.file.members[name];
    const command = history.random.chance(0.5)
      ? 'apply --yes --revert --timeout 20s'
      : `access lock-out ${name} --yes${timeout}`;
    await history.withdraw(command, [credential, ...holder.ofKinds(...SHARED)], fault);
    expect((await theirs.belt('swarm nodes')).code).not.toBe(0);
  },
  /** The cluster is lost while a rotation waits for a node, and is restored from the folder that has both CAs. */
  async loseDuringRotation(history) {
    const { team, holder } = history;
    const former = holder.ofKinds('CA', 'certificate');
    await history.backUp();
    await history.done('stop node1 --yes');
    expect((await history.belt('certs rotate --yes --timeout 75s')).stderr).toContain('the old CA is still trusted');

    await team.lose();
    await history.done('recover --allow-data-loss --yes');
    await holder.withdraw(former);
  },
  /** Loses every machine and folder, and restores any backup with only the key of its time. */
  async restore(history, _fault, backup = history.backups[history.random.int(0, history.backups.length - 1)]) {
    const { team } = history;
    await team.lose();
    history.checkout = team.checkout('admin');
    const command = `backup restore ${backup.name} --from ${DESTINATION} --identity ${backup.key} --create --yes`;
    const { code, stderr } = await history.belt(command);
    if (code !== 0)
      expect({ code, stderr }).toMatchObject({ code: 3, stderr: expect.stringContaining('Backups are paused') });
    await history.check();

    if (code !== 0) await history.done('access finish');
    await history.done('apply --yes --revert');
  },
};

/** `steps` are operations with their arguments. Without them, the seed draws `length`. */
export async function runHistory({ seed, hasStore, steps, length = 8 }) {
  const random = new Random(seed, 'access');
  const team = await startTeam({ topology: '1/1' });
  if (!hasStore) for (const key of ['store', 'members']) delete team.file[key];

  const names = Object.keys(OPERATIONS);
  const draw = () => [names[random.int(0, names.length - 1)], ['kill', 'off'][random.int(0, 3)]];
  try {
    const history = new History(team, random, hasStore);
    await history.done('apply --yes');
    await history.backUp();
    for (const [name, fault, ...args] of steps ?? Array.from({ length }, draw)) {
      await OPERATIONS[name](history, fault, ...args.map((at) => history.backups.at(at)));
      expect((await history.check()).unknown, history.log.at(-1)).toEqual([]);
    }
    await history.done('doctor');
  } finally {
    await team.close();
  }
}
