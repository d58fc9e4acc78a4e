/**
 * A real runtime's way to a machine: from the seed of its datacenter, or from the operator, after which the machine may
 * be the seed itself.
 */
import { randomBytes } from 'node:crypto';

import { joinHostPort } from '../net/addresses.ts';
import { GOSSIP_PORT, SWARM_PORT } from '../net/ports.ts';
import type { Conversation } from './conversation.ts';
import { readTemplate, renderShell } from '../files/template.ts';
import type { RuntimeArchive } from './runtime.ts';
import type { Seed, Seeds } from './seeds.ts';
import type { Login } from './login.ts';
import { TRANSFER_MS, uploadParts } from './upload-parts.ts';

export interface Delivery {
  readonly archive: RuntimeArchive;
  readonly machine: Login;
  /** Machines of one place get it from one seed. */
  readonly place: string;
  /** Where the machine's neighbours reach it; null: it cannot be a seed. */
  readonly address: string | null;
  readonly signal: AbortSignal;
}

/** Ports that are open between members anyway: Docker's own, which are free before the swarm is formed; else any. */
const SEED_PORTS = `${SWARM_PORT} ${GOSSIP_PORT} 0`;

/**
 * Brings the runtime. True when the machine serves it to others now: the conversation must stay open until none needs
 * it any more.
 */
export async function deliverRuntime(conversation: Conversation, seeds: Seeds, delivery: Delivery): Promise<boolean> {
  const { place, archive, signal } = delivery;
  const source = await seeds.claim(place);
  if (source.from === 'seed') {
    const script = renderShell('bootstrap/runtime-fetch.sh', {
      seed: source.seed.address,
      path: source.seed.path,
      archive_sha256: archive.archiveSha256,
      sha256: archive.sha256,
      size: archive.size,
      format: archive.format,
    });
    const download = conversation.send(script).then(() => until(conversation, ['done', 'unfetched'], signal));
    if ((await seeds.downloading(place, download)) === 'unfetched') await uploadForItself(conversation, delivery);
    return false;
  }
  let seed: Seed | null = null;
  try {
    const address = source.share ? delivery.address : null;
    if (address === null) await uploadForItself(conversation, delivery);
    else seed = await uploadAndServe(conversation, delivery, address);
    return seed !== null;
  } finally {
    seeds.opened(place, seed);
  }
}

/** Sends the archive and the script that installs it, and does not wait for the result. */
async function upload(
  conversation: Conversation,
  { archive, machine, signal }: Delivery,
  { isSeed }: { readonly isSeed: boolean },
): Promise<void> {
  const { path, bytes, archiveSha256, sha256, format, size } = archive;
  const parts = await uploadParts(conversation, { path, bytes, machine, signal });
  await conversation.send(
    renderShell('bootstrap/runtime-upload.sh', {
      parts,
      archive_sha256: archiveSha256,
      sha256,
      format,
      size,
      seeds: isSeed ? 'yes' : '',
    }),
  );
}

async function uploadForItself(conversation: Conversation, delivery: Delivery): Promise<void> {
  await upload(conversation, delivery, { isSeed: false });
  await until(conversation, ['done'], delivery.signal);
}

/** Returns null if the machine has the runtime, but cannot serve it. */
async function uploadAndServe(conversation: Conversation, delivery: Delivery, host: string): Promise<Seed | null> {
  const { archive, signal } = delivery;
  await upload(conversation, delivery, { isSeed: true });

  const path = randomBytes(16).toString('hex');
  const program = Buffer.from(readTemplate('bootstrap/seed.mjs'));
  const variables = { length: program.length, path, address: host, ports: SEED_PORTS, format: archive.format };
  await conversation.send(renderShell('bootstrap/seed.sh', variables), [program]);

  await until(conversation, ['done'], signal);
  const said = await conversation.until(['seeding', 'unseeded'], 30_000, signal);
  return said.word === 'seeding' ? { address: joinHostPort(host, Number(said.rest)), path } : null;
}

async function until(conversation: Conversation, words: readonly string[], signal: AbortSignal): Promise<string> {
  const said = await conversation.until(words, TRANSFER_MS, signal);
  return said.word;
}
