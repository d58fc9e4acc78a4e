/**
 * Keeps a copy of every credential that a cluster has ever had, and tries each one where it is enforced. It shares no code
 * with belt's table of the ways in, and derives the names that `belt access` prints by itself.
 */
import { execFile } from 'node:child_process';
import { createHmac, createPrivateKey, hash, X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { Decrypter, identityToRecipient } from 'age-encryption';

import { loadAuthority, signKey } from '../../src/certs/authority.ts';
import { newKey } from '../../src/certs/csr.ts';
import { readWhole } from '../../src/files/file-store.ts';
import { dial } from '../../src/swarm-agent/rpc/client.ts';

const run = promisify(execFile);
const read = (file) => (existsSync(file) ? readFileSync(file, 'utf8') : '');
const hmac = (key, text) => createHmac('sha256', key).update(text).digest('hex');
const ageKeysIn = (text) => text.match(/AGE-SECRET-KEY-\w+/g) ?? [];
const pemsIn = (text) => text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];

/** It does not verify the agent, so only the agent can refuse. */
async function callsAgent({ name, host }, identity) {
  const options = { address: `${host}:2378`, machine: name, timeoutMs: 20_000, protocol: 'belt/1', roots: [] };
  let client;
  try {
    client = await dial({ ...options, identity, verify: () => {} });
    await client.call('node.health', {}, { timeoutMs: 20_000 });
    return true;
  } catch (error) {
    if (error.code === 'timeout') throw error;
    return false;
  } finally {
    client?.close();
  }
}

async function logsIn({ host, sshPort, sshUser = 'root' }, keyFile) {
  const options = ['IdentitiesOnly=yes', 'BatchMode=yes', 'StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null'];
  const args = ['-F', 'none', '-i', keyFile, '-p', String(sshPort), ...options.flatMap((one) => ['-o', one])];
  try {
    await run('ssh', [...args, `${sshUser}@${host}`, 'true']);
    return true;
  } catch (error) {
    if (!/Permission denied|Connection refused|No route to host/.test(error.stderr)) throw error;
    return false;
  }
}

async function decrypt(bytes, key) {
  const decrypter = new Decrypter();
  decrypter.addIdentity(key);
  return decrypter.decrypt(bytes).catch(() => null);
}

export class FormerHolder {
  /** By the text with which `belt access` names each one. */
  credentials = new Map();
  #folder;
  #bucket;

  /** `bucket` is the `FileStore` of the backups' destination. */
  constructor(folder, bucket) {
    this.#folder = folder;
    this.#bucket = bucket;
    mkdirSync(folder, { recursive: true });
  }

  #add(kind, id, credential) {
    if (!this.credentials.has(id)) this.credentials.set(id, { kind, id, isWithdrawn: false, ...credential });
    return this.credentials.get(id);
  }

  /** Copies whatever a cluster's folder has. */
  copyFolder(folder) {
    const at = (name) => path.join(folder, name);
    if (existsSync(at('operator.crt'))) this.addCertificate(read(at('operator.crt')), read(at('operator.key')));

    const roots = pemsIn(read(at('ca.crt')) + read(at('ca.crt.next')));
    for (const key of [read(at('ca.key')), read(at('ca.key.next'))].filter(Boolean)) {
      const root = roots.find((one) => new X509Certificate(one).checkPrivateKey(createPrivateKey(key)));
      if (root !== undefined) this.#addAuthority(root, key);
    }

    for (const name of ['ssh_key', 'ssh_key.new', 'ssh_key.old'])
      if (existsSync(at(name)) && existsSync(at(`${name}.pub`)))
        this.addSshKey(read(at(name)), read(at(`${name}.pub`)));
    for (const key of ageKeysIn(read(at('backup.key'))))
      this.#add('backup key', `backup key ${hmac(hmac(key, 'belt backup'), 'key id').slice(0, 16)}`, { ageKey: key });
  }

  addCertificate(cert, key) {
    const x509 = new X509Certificate(cert);
    if (!x509.checkPrivateKey(createPrivateKey(key))) return undefined;

    const serial = x509.serialNumber.toLowerCase().replace(/^0+/, '');
    return this.#add('certificate', serial, { opens: (machine) => callsAgent(machine, { cert, key }) });
  }

  /** A certificate that the managers have never seen shows whether they trust the CA. */
  #addAuthority(root, key) {
    const authority = loadAuthority(root, key);
    const { pem, publicKey } = newKey();
    const thief = { cluster: authority.cluster, role: 'operator', name: 'thief' };
    const cert = signKey(authority, publicKey, thief, { nowMs: Date.now() }).certificate;
    const id = `CA key ${hash('sha256', root).slice(0, 16)}`;
    this.#add('CA', id, { opens: (machine) => callsAgent(machine, { cert, key: pem }) });
  }

  addSshKey(privateKey, publicKey, kind = 'SSH key') {
    const blob = Buffer.from(publicKey.split(' ')[1].trim(), 'base64');
    const file = path.join(this.#folder, hash('sha256', blob));
    writeFileSync(file, privateKey, { mode: 0o600 });
    const id = `SHA256:${hash('sha256', blob, 'base64').replace(/=+$/, '')}`;
    return this.#add(kind, id, { opens: (machine) => logsIn(machine, file) });
  }

  /** The key of a backup recipient or a member. `name` is how `belt access` lists a member. */
  async addAgeKey(ageKey, name) {
    const recipient = await identityToRecipient(ageKey);
    const aliases = [`recipient ${hash('sha256', recipient).slice(0, 16)}`, ...(name ? [`"who":"${name}"`] : [])];
    return this.#add('personal age key', recipient, { ageKey, aliases });
  }

  ofKinds(...kinds) {
    return [...this.credentials.values()].filter(({ kind }) => kinds.includes(kind));
  }

  /** The state files of all backups, and the copies of backup keys. */
  async #readBucket() {
    const files = (await this.#bucket.list('', true)).filter(({ name }) => /\/(state|keys)\/[^/]+\.age$/.test(name));
    for (const file of files) file.bytes = await readWhole(this.#bucket, file.name, 64 * 1024 * 1024);
    const copies = files.filter(({ name }) => name.includes('/keys/'));
    return {
      copies,
      states: files.filter((file) => !copies.includes(file)).toSorted((a, b) => a.storedAt - b.storedAt),
    };
  }

  async #openedBackups({ ageKey }, { copies, states }) {
    const keys = [ageKey];
    for (const { bytes } of copies)
      keys.push(...ageKeysIn(Buffer.from((await decrypt(bytes, ageKey)) ?? []).toString()));

    const opened = [];
    for (const { name, bytes } of states)
      for (const key of keys) if (!opened.includes(name) && (await decrypt(bytes, key)) !== null) opened.push(name);
    return opened;
  }

  /** Records that a command has exited with 0 after it took these away. The existing backups stay readable. */
  async withdraw(credentials) {
    const earlier = (await this.#readBucket()).states.map(({ name }) => name);
    for (const one of credentials.filter(({ isWithdrawn }) => !isWithdrawn))
      Object.assign(one, { isWithdrawn: true, earlier });
  }

  /** Returns what contradicts `access`, the output of `belt access --json`. */
  async findLies(access, machines) {
    const bucket = await this.#readBucket();
    const lies = [];
    for (const credential of this.credentials.values()) {
      const names = [credential.id, ...(credential.aliases ?? [])];
      const entries = access.holders.filter((one) => names.some((name) => JSON.stringify(one).includes(name)));
      const found = credential.opens
        ? await this.#judgeLogin(credential, entries, machines)
        : await this.#judgeAgeKey(credential, entries, { bucket, access });
      const isCovered =
        credential.kind === 'certificate' && access.holders.some(({ by }) => by.startsWith('unlisted certificates'));
      const isExcused = found === 'works, but is not listed' && (access.unknown.length > 0 || isCovered);
      if (found !== null && !isExcused) lies.push(`${credential.kind} ${credential.id} ${found}`);
    }
    return lies;
  }

  async #judgeLogin(credential, entries, machines) {
    const results = await Promise.all(machines.map(credential.opens));
    const opened = machines.filter((_, at) => results[at]).map(({ name }) => name);
    if (opened.length > 0 && credential.isWithdrawn) return `was withdrawn, but opens ${opened}`;
    if (opened.length > 0 && entries.length === 0) return 'works, but is not listed';
    return opened.length === 0 && entries.some(({ status }) => status === 'active')
      ? 'is listed, but opens nothing'
      : null;
  }

  async #judgeAgeKey(credential, entries, { bucket, access }) {
    const opened = await this.#openedBackups(credential, bucket);
    const later = opened.filter((name) => credential.isWithdrawn && !credential.earlier.includes(name));
    if (later.length > 0) return `was withdrawn, but opens the later backup ${later}`;

    const namesEarlier = (name) =>
      access.holders.some(({ by, rights }) => by.startsWith('former backup key') && isInFolderOf(name, rights));
    if (entries.length === 0 && !opened.every(namesEarlier)) return 'works, but is not listed';

    const isFormer = entries.some(({ by }) => by === `former ${credential.id}`);
    return isFormer && opened.length === 0 ? 'is listed, but opens nothing' : null;
  }
}

/** Whether a sentence ends with the folder of a state file's key. */
function isInFolderOf(stateFile, sentence) {
  const keyFolder = (text) => /key-[0-9a-f]{16}/.exec(text)?.[0];
  return keyFolder(stateFile) === keyFolder(sentence);
}
