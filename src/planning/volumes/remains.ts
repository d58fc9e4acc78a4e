/** What only the data record knows, for an operator who is about to lose that knowledge or that data. Pure. */
import { copiesIn, type DataCopy, type DataEntry, type DataRecord, describeData, isSetAside } from './copies.ts';

function describeCopy(name: string, { state, node, backup }: DataCopy): string[] {
  const what = describeData(name);
  if (state === 'current') return [];
  if (state !== 'lost')
    return [
      `The copy of ${what} on ${node} ${state === 'superseded' ? 'is' : 'may be'} outdated, and nothing will keep a service away from it.`,
    ];

  const saved = backup === null ? 'It has no backup.' : `Its last backup is in ${backup.to ?? "the cluster's folder"}.`;
  return [
    `The data of ${what} was last on ${node}, and is not in the swarm. ${saved} A later deployment starts it empty.`,
  ];
}

/** The warnings of `belt cluster detach`. */
export const forgottenData = (record: DataRecord): string[] =>
  [...record.values()].flatMap(({ name, copies }) => copies.flatMap((copy) => describeCopy(name, copy)));

/** The outdated copies that still have their original name, which no backup includes. */
export const unsavedCopies = (entries: readonly DataEntry[]): string[] =>
  entries.flatMap((entry) =>
    copiesIn(entry, 'superseded').flatMap(({ node }) =>
      isSetAside(entry.name) ? [] : `The backup lacks the superseded copy of ${describeData(entry.name)} on ${node}.`,
    ),
  );
