/**
 * Members of Azure's scale sets have belt's name by a tag that is set later: a belt that dies before it is set leaves
 * no name that rests on the order of a list.
 */
import { expect, test } from 'vitest';

import { startAzure, type AzureFake } from '../fakes/azure/service.ts';
import type { Resource } from '../fakes/azure/state.ts';
import { azureLine } from './cloud-lines.ts';
import type { CommandLine } from './command-line.ts';

const WORDS = ['create', '1gb', 'node[1:6]'] as const;
const NAMES = ['node1', 'node2', 'node3', 'node4', 'node5', 'node6'];

const members = (fake: AzureFake): Resource[] => fake.subscription.list(null, 'Microsoft.Compute/virtualMachines');
const tagOf = ({ body }: Resource): string | undefined => (body['tags'] as Record<string, string>)['belt.name'];
/** Azure's name by belt's, as the tags say and as belt recorded it. */
const tagged = (fake: AzureFake): Record<string, string> =>
  Object.fromEntries(members(fake).flatMap((vm) => (tagOf(vm) === undefined ? [] : [[tagOf(vm), vm.name]])));
const byName = (machines: readonly { name: string; id: string }[]): Record<string, string> =>
  Object.fromEntries(machines.map(({ name, id }) => [name, id.split('/')[1] as string]));
const recorded = (line: CommandLine): Record<string, string> =>
  byName(Object.entries(line.state('default').machines).map(([name, { id }]) => ({ name, id })));
const listed = async (line: CommandLine): Promise<Record<string, string>> =>
  byName(JSON.parse((await line.belt('ls', '--json')).stdout) as { name: string; id: string }[]);

/**
 * Runs the create and kills it as its first call of this name arrives; the call itself is carried out, as a cloud would
 * do.
 */
async function dieAt(call: string, fake: AzureFake, line: CommandLine): Promise<void> {
  const { child, ended } = line.start(...WORDS);
  fake.faults.add({ kind: 'lost-reply', on: ({ name }) => name === call && child.kill('SIGKILL') });
  expect((await ended).exit).toBeNull();
}

test('every member gets the name it is recorded under as a tag, however often belt died before, and a member that goes shifts nobody', async () => {
  const fake = await startAzure();
  const line = azureLine(fake, '  scale_set_from: 2\n');
  try {
    await dieAt('PUT virtualMachineScaleSets', fake, line);
    expect([members(fake).length, tagged(fake)]).toEqual([6, {}]);
    await dieAt('PATCH virtualMachines', fake, line);
    // A name that is recorded is settled: nothing that happens to the others now can give it to another machine.
    expect(tagged(fake)).toMatchObject(recorded(line));
    const last = await line.belt(...WORDS);
    expect([last.exit, last.stderr]).toEqual([0, expect.stringContaining('Resuming the create')]);
    const names = tagged(fake);
    expect(Object.keys(names).sort()).toEqual(NAMES);
    expect(recorded(line)).toEqual(names);

    // By hand, the first in the order that free names are given in.
    const [gone] = members(fake).toSorted((a, b) => a.name.localeCompare(b.name)) as [Resource];
    const { [tagOf(gone) as string]: _, ...others } = names;
    fake.subscription.remove(gone);
    expect(await listed(line)).toMatchObject(others);
    expect((await line.belt(...WORDS)).exit).toBe(0);
    // It is made again, and the others keep their names.
    expect(Object.keys(tagged(fake)).sort()).toEqual(NAMES);
    expect([recorded(line), tagged(fake)]).toEqual([expect.objectContaining(others), expect.objectContaining(others)]);
  } finally {
    await fake.close();
    line.remove();
  }
});
