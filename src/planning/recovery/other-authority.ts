/** Guards a recovery against a swarm that still runs under a CA that this directory does not have. Pure. */
import { BeltError, cmd, MANAGER_OF_OTHER_CA } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import type { Answer } from '../swarm/survey.ts';

/** Throws `refused` if a machine claims to manage this cluster under another CA. A recovery would split the swarm. */
export function refuseManagersOfOtherCa(answers: readonly Answer[]): void {
  const names = answers.flatMap(({ machine, wrong }) => (wrong?.reason === MANAGER_OF_OTHER_CA ? machine : []));
  if (names.length === 0) return;
  const range = compressNames(names);
  throw new BeltError('refused', `The swarm may still be running: ${range} answered as a manager with another CA`, {
    hint: {
      commands: [cmd`belt cluster import --help`, cmd`belt stop ${range} --dry-run`],
      text: 'If a colleague has rotated the CA, import a new export. If these are former managers, stop them.',
    },
  });
}
