/** Reads which releases have started migrations. */
import type { EngineApi } from './read-stack.ts';
import type { ReleaseFacts } from '../../planning/backups/migrations.ts';
import { extensionOf } from '../../planning/stacks/compose.ts';
import { readReleases } from './releases.ts';
import type { Release } from '../../swarm-agent/protocol/releases.ts';

/** A rollback starts no migration. */
export function migrationsOf({ undo, file, rollbackTo }: Release): string[] {
  if (rollbackTo !== undefined) return [];
  return Object.keys(undo).filter((name) => extensionOf(file.services[name]).role === 'migration');
}

/** The releases of all stacks, oldest first. */
export async function readReleaseFacts(swarm: EngineApi): Promise<ReleaseFacts[]> {
  return (await readReleases(swarm, null)).map((release) => ({
    stack: release.stack,
    number: release.number,
    status: release.status,
    startedAt: Math.max(0, Date.parse(release.createdAt) || 0),
    endedAt: Date.parse(release.updatedAt ?? '') || undefined,
    migrations: migrationsOf(release),
    rollbackTo: release.rollbackTo,
  }));
}
