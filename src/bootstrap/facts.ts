/** What a machine says of itself: the answer to `templates/bootstrap/probe.sh`, read and checked. */
import { X509Certificate } from 'node:crypto';

import { BeltError, cmd } from '../errors.ts';
import { type HostFacts, parseAhead, parseHost } from './host-facts.ts';

export interface Facts {
  /** Where belt's files begin: empty on a real machine. */
  readonly root: string;
  /** As `uname -m` says. */
  readonly arch: string;
  readonly service: 'systemd' | 'start';
  /** Null where the machine shares its host's name (`local`). */
  readonly hostname: string | null;
  /** The host itself; null where the machine is a folder of another (`local`). */
  readonly host: HostFacts | null;
  readonly aheadMs: HostFacts['aheadMs'];
  /** The runtime's SHA-256, or where it is linked to; null where there is none, or it does not start. */
  readonly runtime: { readonly sha256: string } | { readonly link: string } | null;
  /** The major version of that runtime. Null without one, and for a link. */
  readonly runtimeMajor: number | null;
  /** `VERSION` or `VERSION+COMMIT` of the installed agent. Null without one. */
  readonly agentVersion: string | null;
  readonly lacksLibatomic: boolean;
  /** SHA-256 by path, of the files of belt that are there. */
  readonly files: ReadonlyMap<string, string>;
  /** The steps that have started to write and have not finished. Their files may already have the wanted content. */
  readonly unfinished: readonly string[];
  /** PEM; null also where it cannot be read. */
  readonly certificate: string | null;
  readonly roots: string | null;
  readonly hasKey: boolean;
  /** Everything that a mesh may need is installed: no package manager is asked. */
  readonly hasMeshTools: boolean;
  readonly hasNfsClient: boolean;
  /** Whether the machine has a program that unpacks zstd. */
  readonly hasZstd: boolean;
  /** The machine that the agent's configuration was written for; null where there is none. */
  readonly agentOf: string | null;
  /** Whether the agent runs, and which of its files are newer than its start. */
  readonly running: boolean;
  readonly outdated: readonly string[];
  /** What the preparation at boot has reported. Only a machine without an agent has these. */
  readonly preparationError: string | null;
  readonly preparationNotes: readonly string[];
}

/** Largest fact that is looked at, characters: a certificate with some room. */
const FACT_MAX = 65_536;
/** The longest text of a machine that is shown, in characters. */
const REPORT_MAX = 600;

function valuesByName(machine: string, lines: readonly string[]): Map<string, string[]> {
  const values = new Map<string, string[]>();
  for (const line of lines) {
    if (line.length > FACT_MAX) throw unreadable(machine, 'a line is too long');
    const [, name = '', value = ''] = /^(\S+) ?(.*)$/.exec(line) ?? [];
    values.set(name, [...(values.get(name) ?? []), value]);
  }
  return values;
}

/**
 * Reads the lines `name value…`. Throws `BeltError('remote_command')` where one that must be there is missing or makes
 * no sense.
 */
export function parseFacts(machine: string, lines: readonly string[]): Facts {
  const values = valuesByName(machine, lines);
  const one = (name: string): string | null => values.get(name)?.[0] ?? null;
  const must = (name: string, shape: RegExp): string => {
    const value = one(name) ?? '';
    if (!shape.test(value)) throw unreadable(machine, `${name} is '${value.slice(0, 80)}'`);
    return value;
  };
  const link = one('runtime-link');
  const archive = one('runtime');
  const major = /^v(\d{1,3})\./.exec(one('runtime-version') ?? '')?.[1];
  return {
    root: must('root', /^(\/[^\0]*)?$/),
    arch: must('arch', /^[a-z0-9_]{1,32}$/),
    service: must('service', /^(systemd|start)$/) as Facts['service'],
    hostname: one('hostname'),
    host: one('hostname') === null ? null : parseHost(values, one('service') === 'systemd'),
    aheadMs: parseAhead(one('ahead')),
    runtime: link !== null ? { link } : archive !== null ? { sha256: archive } : null,
    runtimeMajor: major === undefined ? null : Number(major),
    agentVersion: /^\d+\.\d+\.\d+(\+\S+)?$/.exec(one('agent-version') ?? '')?.[0] ?? null,
    lacksLibatomic: one('libatomic') !== null,
    files: new Map((values.get('file') ?? []).map((line) => [line.slice(65), line.slice(0, 64)])),
    unfinished: values.get('unfinished') ?? [],
    certificate: readable(decode(one('certificate'))),
    roots: decode(one('roots')),
    hasKey: one('key') !== null,
    hasNfsClient: one('nfs-client') !== null,
    hasZstd: one('zstd') !== null,
    hasMeshTools: one('mesh-tools') !== null,
    agentOf: /^[A-Za-z0-9][A-Za-z0-9-]{0,62}$/.exec(one('agent-of') ?? '')?.[0] ?? null,
    running: one('running') !== null,
    outdated: values.get('outdated') ?? [],
    preparationError: one('preparation-error')?.slice(0, REPORT_MAX) ?? null,
    preparationNotes: (values.get('preparation-note') ?? []).map((note) => note.slice(0, REPORT_MAX)),
  };
}

/** What a power cut left of a certificate is none: the machine asks for another. */
function readable(pem: string | null): string | null {
  try {
    if (pem !== null) new X509Certificate(pem);
    return pem;
  } catch {
    return null;
  }
}

function decode(base64: string | null): string | null {
  return base64 === null ? null : Buffer.from(base64, 'base64').toString('utf8');
}

/** What a machine says cannot be relied on. */
export function unreadable(machine: string, why: string): BeltError {
  return new BeltError('remote_command', `Failed to inspect ${machine}: ${why}`, {
    machine,
    hint: { commands: [cmd`belt ssh ${machine}`], text: 'Check that a POSIX sh works on the machine.' },
  });
}
