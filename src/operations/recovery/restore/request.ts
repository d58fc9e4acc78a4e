/** The request for a cluster restore, and the arguments that repeat it. */
import { parseArgs } from 'node:util';

import { BeltError, cmd } from '../../../errors.ts';
import { expandRange } from '../../../range/expand.ts';
import { relocateFlags } from '../../../planning/recovery/relocate-regions.ts';
import { compressNames } from '../../../range/compress.ts';
import type { BackupChoice } from '../../backup-store/list-backups.ts';
import type { RecreateOptions } from '../recreate-machines.ts';

export interface RestoreRequest extends BackupChoice, RecreateOptions {
  /** Existing machines that become the managers. Default: the former ones, unless `create` is set. */
  readonly managers: readonly string[];
  /** New servers that replace all nodes, each as `[USER@]HOST[:PORT]`. */
  readonly onto?: readonly string[] | undefined;
  /** With `create`: lost regions and their replacements, each as `LOST=REGION[,REGION...]`. */
  readonly relocate?: readonly string[] | undefined;
  /** Sources to add to `allow_from`, separated by commas. */
  readonly allowFrom?: string | undefined;
  /** Leave out Docker's Swarm state, which requires the former managers' addresses. */
  readonly withoutServices: boolean;
  /** Continue even if a node reports that the swarm is still running. */
  readonly allowSplitBrain?: boolean;
  /** The backup that a confirmed plan has named. The restore refuses if `id` stands for another one by now. */
  readonly plannedId?: string | undefined;
  /** How long the services and balancers may take to become healthy, ms. Null only waits for the restored tasks. */
  readonly timeoutMs: number | null;
}

/** The options that must stay the same in a rerun. */
export function commonOptions(
  request: Pick<RestoreRequest, 'workers' | 'withoutServices' | 'force' | 'relocate'>,
): string[] {
  const words = relocateFlags(request.relocate ?? []);
  if (request.workers !== undefined) words.push('--workers', request.workers);
  if (request.withoutServices) words.push('--without-services');
  if (request.force) words.push('--force');
  return words;
}

/** The arguments of `belt backup restore` that select the machines. */
export function machineOptions({ create, managers, onto = [] }: RestoreRequest): string[] {
  const words: string[] = [];
  if (create !== false) words.push('--create');
  if (typeof create === 'string') words.push('--size', create);
  if (managers.length > 0) words.push('--managers', compressNames(managers));
  for (const host of onto) words.push('--onto', host);
  return words;
}

const RESUME_OPTIONS = {
  from: { type: 'string' },
  create: { type: 'boolean' },
  size: { type: 'string' },
  managers: { type: 'string' },
  onto: { type: 'string', multiple: true },
  relocate: { type: 'string', multiple: true },
  workers: { type: 'string' },
  'without-services': { type: 'boolean' },
  force: { type: 'boolean' },
} as const;

/** Reads the arguments that an unfinished restore has recorded. Throws `refused` for those of another command. */
export function resumedRequest(resume: readonly string[]): Omit<RestoreRequest, 'timeoutMs'> {
  const [noun, , ...args] = resume;
  const refusal = new BeltError('refused', 'Only the command that began this restore can continue it', {
    hint: { commands: [cmd`belt ${resume}`], verbatim: true },
  });
  if (noun !== 'backup') throw refusal;

  try {
    const { values, positionals } = parseArgs({ args, options: RESUME_OPTIONS, allowPositionals: true });
    const { from: location, size, create = false, managers, onto, relocate, workers, force } = values;
    return {
      ...{ location, onto, relocate, workers, force },
      id: positionals[0] ?? 'latest',
      create: size ?? create,
      managers: managers === undefined ? [] : expandRange(managers),
      withoutServices: values['without-services'] === true,
    };
  } catch {
    throw refusal;
  }
}
