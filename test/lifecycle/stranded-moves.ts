/** A move is killed at each change, and one of its two nodes then fails. belt's advice must bring the service back. */
import { CREATE, DEPLOY, edit, WRITE, wait } from './stories/steps.ts';

/** `changes` is more than the move of that service makes. */
const MOVES = [
  { service: 'db', volume: 'shop_data', changes: 28 },
  { service: 'wiki', volume: 'shop_pages', changes: 38 },
];
const FAULTS = ['destroy', 'power-off'].flatMap((event) => ['node1', 'node2'].map((node) => ({ do: event, node })));

function stepsOf({ service, volume }, { change, fault, hasBackup }) {
  const backup = hasBackup ? [{ belt: CREATE }, WRITE] : [];
  const move = { belt: `volume move ${volume} node2 --timeout 30s`, during: { change, step: { do: 'kill' } } };
  return [
    edit(service),
    { belt: DEPLOY },
    WRITE,
    ...backup,
    move,
    fault,
    wait(60),
    { belt: DEPLOY },
    { do: 'recover' },
  ];
}

export function* strandedMoves() {
  for (const move of MOVES)
    for (let change = 1; change <= move.changes; change += 1)
      for (const fault of FAULTS)
        for (const hasBackup of [false, true])
          yield [
            `${move.service}, change ${change}, ${fault.do} ${fault.node}${hasBackup ? ', with a backup' : ''}`,
            { managers: 1, pauseMs: 500, steps: stepsOf(move, { change, fault, hasBackup }) },
          ];
}
