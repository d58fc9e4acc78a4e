/** The record of the restores that have begun and not ended. */
import * as v from 'valibot';

export const RESTORES_RECORD = 'restores';

const Time = v.pipe(v.number(), v.minValue(0), v.maxValue(8.64e15));
const Text = v.pipe(v.string(), v.maxLength(4096));

/** Splits the arguments of a command at its first option. */
function splitArguments(words: readonly string[]): readonly [positionals: string[], options: string[]] {
  const at = words.findIndex((word) => word.startsWith('--'));
  return at < 0 ? [[...words], []] : [words.slice(0, at), words.slice(at)];
}

const restoreFrom = (source = 'latest'): string[] =>
  source === 'latest' ? ['backup', 'restore', 'latest'] : ['backup', 'restore', 'latest', '--from', source];

/** belt 0.8 and earlier also stored `swarm restore FILE [NAME...] [--create [SIZE]]` and `volume restore VOLUME [FILE]`. */
function currentCommand(words: string[]): string[] {
  const [[noun, verb, first, ...others], options] = splitArguments(words);
  if (verb !== 'restore' || first === undefined) return words;
  if (noun === 'volume') return [...restoreFrom(others[0]), '--volume', first, ...options];
  if (noun !== 'swarm') return words;

  const managers = others.length === 0 ? [] : ['--managers', others.join(',')];
  const sizeAt = options.indexOf('--create') + 1;
  const hasSize = sizeAt > 0 && options[sizeAt]?.startsWith('--') === false;
  return [...restoreFrom(first), ...managers, ...(hasSize ? options.toSpliced(sizeAt, 0, '--size') : options)];
}

/** The arguments after `belt` that resume a restore. They are suggested to operators, so no other command is valid. */
const Resume = v.pipe(
  v.array(Text),
  v.transform(currentCommand),
  v.check(([noun, verb]) => ['backup restore', 'disk use'].includes(`${noun} ${verb}`)),
);

const GenerationNumber = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(1e14));

/** See machines/generation.ts. */
export const StoredGeneration = v.object({ number: GenerationNumber, hasAliases: v.boolean() });

const RestoreGeneration = v.object({
  ...StoredGeneration.entries,
  /** The newest generation before this restore. Only a cluster of that one continues if the restore is abandoned. */
  replaces: GenerationNumber,
  /** The generation that owned the destination before (swarm/backups/ownership.ts), or 0. */
  formerOwner: Time,
  /** Set before the first manager gets the backup. From then on, the restored cluster may be running. */
  isCommitted: v.boolean(),
});
export type RestoreGeneration = v.InferOutput<typeof RestoreGeneration>;

export const ClusterRestore = v.object({
  version: v.literal(1),
  backup: Text,
  startedAt: Time,
  resume: Resume,
  /** Missing if belt 0.7 began the restore, or if it repeats one that has ended. */
  generation: v.optional(RestoreGeneration),
});
export type ClusterRestore = v.InferOutput<typeof ClusterRestore>;

const DataRestore = v.object({
  volume: Text,
  node: Text,
  /** Whether this is the data's only current copy, so that a restore on any node ends the entry. */
  isHome: v.boolean(),
  /** The moment of the backup that an operator chose. Null for data that a cluster restore has yet to bring back. */
  from: v.nullable(Time),
  /** If a cluster restore by ID awaits the data: its moment in that backup. */
  chosen: v.optional(Time),
  /** Set right before a cluster restore puts the data in place: the moment of that data. */
  placed: v.optional(Time),
  /** Set if the node has the current data, so that only its services must start. Earlier releases drop this key. */
  hasSurvived: v.optional(v.boolean()),
  resume: Resume,
});
export type DataRestore = v.InferOutput<typeof DataRestore>;

export const Restores = v.object({
  version: v.literal(1),
  /** The restore that this swarm came from. */
  cluster: v.nullable(v.object({ ...ClusterRestore.entries, hasEnded: v.boolean(), hasListedData: v.boolean() })),
  data: v.array(DataRestore),
});
export type Restores = v.InferOutput<typeof Restores>;
