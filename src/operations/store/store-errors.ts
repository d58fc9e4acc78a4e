/** The errors of a store that contradicts a folder or the managers. */
import { BeltError, cmd } from '../../errors.ts';
import type { Hint } from '../../hint.ts';
import type { Outdated } from './outdated.ts';

/** The reason of the errors that `belt apply` in a current folder repairs. */
export const ROLLED_BACK = 'rolled back';

export const lostRevision = (to: string, revision: number): BeltError =>
  new BeltError('refused', `The store ${to} has lost revision ${revision}, which this folder has`, {
    reason: ROLLED_BACK,
    hint: { commands: [cmd`belt apply`], text: 'That repairs the store from this folder.' },
  });

const EVIDENCE: Readonly<Record<Outdated, string>> = {
  members: 'has an earlier list of members',
  'backup-key': "lacks the cluster's current backup key",
  'ssh-keys': 'has a retired SSH key',
  ca: 'has a retired CA',
};

export function rolledBack(to: string, outdated: readonly Outdated[]): BeltError {
  const evidence = outdated.map((one) => EVIDENCE[one]).join(' and ');
  const ifLost = outdated.includes('backup-key') ? ' If the backup key is lost, run belt backup create --new-key.' : '';
  return new BeltError('refused', `The store ${to} was rolled back: it ${evidence}`, {
    reason: ROLLED_BACK,
    hint: { commands: [cmd`belt plan`], text: `Run belt apply in a folder that has the current keys.${ifLost}` },
  });
}

/** Every other command would fail in the same way, so the hint is to edit the cluster file. */
export function movedError(from: string, to: string, file = 'belt.cluster.yml'): BeltError {
  const message = to === 'off' ? `The store ${from} is no longer used` : `The store has moved from ${from} to ${to}`;
  return new BeltError('refused', message, {
    hint: { commands: [cmd`\${EDITOR:-vi} ${file}`], text: `Get the current cluster file, which has store: ${to}.` },
  });
}

export const otherStoreError = (to: string, named: string): BeltError =>
  new BeltError('refused', `The cluster's store is ${named}, and not ${to}`, {
    hint: {
      commands: [cmd`belt plan`],
      text: `Get the current cluster file, or move the store to ${to} with belt apply.`,
    },
  });

export const changedMeanwhile = (to: string): BeltError =>
  new BeltError('refused', `Another member has changed the keys in ${to} since this command began`, {
    hint: { rerun: true },
  });

export const removedMeanwhile = (cluster: string): BeltError =>
  new BeltError('refused', `Another member has removed cluster ${cluster} since this command began`, {
    hint: cmd`belt cluster ls`,
  });

/** A bucket's own error has no advice. */
export const writeHint = ({ hint }: BeltError): Hint =>
  hint ?? { rerun: true, text: 'First check the store and your write access to it.' };
