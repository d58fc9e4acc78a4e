/**
 * The machine image: made once per content (templates and sources of packages), kept under that content's hash. From a
 * Dockerfile where an image registry answers, from Debian packages (debootstrap) where none does.
 */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import type Docker from 'dockerode';

import { BeltError, cmd } from '../../src/errors.ts';
import { type Problem, problemOf } from '../../src/provision/driver.ts';
import { hasStatus, sentence } from './engine-errors.ts';
import { addEngine, INSTALL } from './engine-image.ts';
import type { DockerOptions } from './options.ts';
import { tryProgram } from '../../src/concurrency/subprocess.ts';

const TEMPLATES = fileURLToPath(new URL('../../templates/machine-image/', import.meta.url));
const FILES = ['Dockerfile', 'boot', 'debootstrap.sh', 'hold-disk', 'link-disks', 'packages'] as const;
/** Images by name, and the release of Debian that each is; the first is the default. */
const SUITES = { 'debian-13': 'trixie', 'debian-12': 'bookworm', 'debian-13-docker': 'trixie' } as const;
export type MachineImage = keyof typeof SUITES;
const IMAGES = Object.keys(SUITES) as [MachineImage, ...MachineImage[]];
const MIRROR = 'http://deb.debian.org/debian';

/** The image of this name; the default for null. Throws `driver` where there is none. */
export function imageNamed(name: string | null): MachineImage {
  const image = IMAGES.find((known) => known === (name ?? IMAGES[0]));
  if (image === undefined)
    throw new BeltError('driver', `Unknown image '${name}' (available: ${IMAGES.join(', ')})`, {
      hint: cmd`belt cluster update image=${IMAGES[0]}`,
      slip: { typed: name ?? '', meant: IMAGES[0] },
    });
  return image;
}

/** As {@link imageNamed}, for the driver's `validate`. */
export function imageProblems(name: string | undefined): Problem[] {
  try {
    imageNamed(name ?? null);
    return [];
  } catch (error) {
    return [problemOf(error, () => 'image')];
  }
}

/** The machines' own sources of packages: Debian's release, from the mirrors that this host uses. */
async function sourcesOf(suite: string): Promise<string> {
  const own = await readFile('/etc/apt/sources.list.d/debian.sources', 'utf8').catch(() => '');
  const mirrors = [...own.matchAll(/^URIs:\s*(\S+)/gm)].map(([, uri = '']) => uri);
  const stanza = (uri: string, suites: string): string =>
    `Types: deb\nURIs: ${uri}\nSuites: ${suites}\nComponents: main\nSigned-By: /usr/share/keyrings/debian-archive-keyring.gpg\n`;
  const isSecurity = (uri: string): boolean => /security\/?$/.test(uri);
  const main = mirrors.find((uri) => !isSecurity(uri)) ?? MIRROR;
  const security = mirrors.find(isSecurity) ?? `${MIRROR}-security`;
  return `${stanza(main, `${suite} ${suite}-updates`)}\n${stanza(security, `${suite}-security`)}`;
}

async function contentHash(sources: string): Promise<string> {
  const hash = createHash('sha256').update(sources);
  for (const file of FILES) hash.update(`\0${file}\0`).update(await readFile(path.join(TEMPLATES, file)));
  return hash.digest('hex').slice(0, 12);
}

/** Runs a program to its end; its last lines of stderr go into the error. */
async function run(
  command: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
): Promise<void> {
  const { code, stderr, failure } = await tryProgram(command, args, { env, signal });
  signal.throwIfAborted();
  if (code !== 0)
    throw new BeltError(
      'driver',
      `${path.basename(command)} failed with ${code}: ${stderr.trim().split('\n').slice(-3).join(' | ') || failure}`,
    );
}

/** What an image is made of. */
interface Recipe {
  readonly suite: string;
  /** The machines' own sources of packages. */
  readonly sources: string;
}

async function fromPackages(
  docker: Docker,
  tag: string,
  { suite, sources }: Recipe,
  signal: AbortSignal,
): Promise<void> {
  const work = await mkdtemp(path.join(tmpdir(), 'belt-machine-image-'));
  const target = path.join(work, 'root');
  const mirror = /^URIs:\s*(\S+)/m.exec(sources)?.[1] ?? MIRROR;
  const PATH = `${process.env['PATH'] ?? ''}:/usr/sbin:/sbin`;
  try {
    // Mounts of its own: what it mounts below the folder goes with it, also where it is interrupted.
    await run(
      'unshare',
      ['--mount', '/bin/sh', path.join(TEMPLATES, 'debootstrap.sh'), TEMPLATES, target, mirror, suite],
      { ...process.env, PATH, APT_SOURCES: sources },
      signal,
    );
    const tar = spawn('tar', ['-C', target, '-c', '.'], { stdio: ['ignore', 'pipe', 'ignore'], signal });
    const [repo, version] = tag.split(':');
    // The client's types know only the form with a callback.
    const importImage = docker.importImage.bind(docker) as unknown as (
      file: NodeJS.ReadableStream,
      options: object,
    ) => Promise<NodeJS.ReadableStream>;
    await finish(docker, await importImage(tar.stdout, { repo, tag: version, fromSrc: '-' }));
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

async function fromRegistry(docker: Docker, tag: string, suite: string): Promise<void> {
  const progress = await docker.buildImage(
    { context: TEMPLATES, src: ['Dockerfile', 'boot', 'hold-disk', 'link-disks', 'packages'] },
    { t: tag, forcerm: true, pull: true, buildargs: { SUITE: suite } },
  );
  await finish(docker, progress);
}

/** Reads the engine's progress to its end; an error in it is thrown. */
function finish(docker: Docker, progress: NodeJS.ReadableStream): Promise<void> {
  return new Promise((resolve, reject) => {
    docker.modem.followProgress(progress, (error: Error | null, events: { error?: string }[] | null) => {
      const failed = events?.find((event) => event.error !== undefined)?.error;
      if (error !== null || failed !== undefined) reject(error ?? new Error(failed));
      else resolve();
    });
  });
}

async function have(docker: Docker, tag: string): Promise<boolean> {
  try {
    await docker.getImage(tag).inspect();
    return true;
  } catch (error) {
    if (hasStatus(error, 404)) return false;
    throw error;
  }
}

async function build(
  docker: Docker,
  options: DockerOptions,
  tag: string,
  recipe: Recipe,
  signal: AbortSignal,
): Promise<void> {
  const failures: string[] = [];
  if (options.image_from !== 'debootstrap') {
    try {
      return await fromRegistry(docker, tag, recipe.suite);
    } catch (error) {
      failures.push(`from a registry: ${sentence(error)}`);
    }
  }
  signal.throwIfAborted();
  if (options.image_from !== 'registry') {
    try {
      if (process.getuid?.() !== 0) throw new Error('debootstrap requires root');
      return await fromPackages(docker, tag, recipe, signal);
    } catch (error) {
      failures.push(`from Debian packages: ${sentence(error)}`);
    }
  }
  throw new BeltError('driver', `Failed to build the machine image: ${failures.join('; ')}`, {
    hint: {
      commands: [cmd`sudo apt-get install debootstrap`],
      text: 'Give this host access to an image registry, or install debootstrap and rerun the command as root.',
    },
  });
}

/** The tag of the machine image, made first where this engine does not have it yet (about a minute, once). */
export async function ensureImage(
  docker: Docker,
  options: DockerOptions,
  signal: AbortSignal,
  image: MachineImage = IMAGES[0],
): Promise<string> {
  const suite = SUITES[image];
  const sources = await sourcesOf(suite);
  const tag = `belt-machine:${await contentHash(sources)}`;
  if (!(await have(docker, tag))) await build(docker, options, tag, { suite, sources }, signal);
  if (!image.endsWith('-docker')) return tag;
  const withEngine = `belt-machine:${await contentHash(sources + INSTALL)}-docker`;
  if (!(await have(docker, withEngine))) await addEngine(docker, tag, withEngine, signal);
  return withEngine;
}
