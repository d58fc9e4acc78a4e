/** Records what a backup lacks, which makes it partial. */
import { redact } from '../../../input/secrets.ts';
import type { MissingPart } from '../../../planning/backups/manifest.ts';
import type { BackupDraft, SaveRun } from './save-data.ts';

export function noteMissing({ draft }: Pick<SaveRun, 'draft'>, part: MissingPart['part'], why: string): void {
  draft.missing.push({ part, name: null, node: null, why: redact(why).slice(0, 1000) });
}

/** Discards the saved copies of the data that `missing` names, and replaces earlier reasons for its absence. */
export function dropData(draft: BackupDraft, missing: MissingPart): void {
  draft.data = draft.data.filter(({ name }) => name !== missing.name);
  draft.missing = [...draft.missing.filter(({ part, name }) => part !== 'data' || name !== missing.name), missing];
}
