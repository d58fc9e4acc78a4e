import type { MarkChecks } from '../../workspace/generation/context.ts';
import type { Ports, Workspace } from '../../workspace/workspace.ts';
import type { KindPorts } from '../declaration/kind-hooks.ts';

const marks: MarkChecks = {
  learn: async (ws: Workspace) =>
    (await import('../../workspace/facts/confirm.ts')).confirmFacts(ws, { readOnly: true }),
  requireOwner: async (ws: Workspace) => (await import('../deferred/marks.ts')).requireOwnDestination(ws),
};

/**
 * Adds what lower layers require of the features: the table of resource kinds, the checks of a recovery's marks, the
 * store, and backups. All load on first use. The CLI, the library and the controller start with it.
 */
export const withKinds = (ports: Ports): KindPorts & { readonly marks: MarkChecks } => ({
  ...ports,
  marks,
  keyStore: () => import('../store/open-store.ts'),
  takeBackup: async (ws) => (await import('../backup/create/complete-backup.ts')).takeCompleteBackup(ws),
  kinds: async () => (await import('../resources/kinds.ts')).KINDS,
});
