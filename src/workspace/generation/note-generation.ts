/** Raises a folder's generation. */
import { type Generation, newestGeneration } from '../../machines/generation.ts';
import { GENERATION_FACT } from '../facts/place.ts';
import { noteFacts } from '../facts/publish.ts';
import type { WorkspaceView } from '../workspace.ts';
import { establishedGeneration } from './own-generation.ts';

/** The next publication of the facts gives it to the managers. */
export function noteGeneration(ws: WorkspaceView, generation: Generation): void {
  noteFacts(ws, { [GENERATION_FACT]: newestGeneration([establishedGeneration(ws), generation]) });
}
