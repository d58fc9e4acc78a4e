/** A volume moves through a cloud's firewalls: directly if one end is a worker, and through the operator otherwise. */
import { until } from '../e2e/stage.ts';
import type { LabSession } from './session.ts';

const FILE = '/var/lib/docker/volumes/kept/_data/random';

export async function moveVolume(session: LabSession): Promise<void> {
  const command = `sh -c 'trap "exit 0" TERM; sleep 9999 & wait'`;
  const how =
    '--detach --no-resolve-image --constraint node.hostname==node1 --mount type=volume,source=kept,target=/data';
  await session.belt(`docker service create ${how} --name keeper web ${command}`);
  await until('the volume', 60_000, async () => {
    const output = await session.beltQuietly(`exec node1 -- sudo dd if=/dev/urandom of=${FILE} bs=1M count=3`);
    return output.code === 0;
  });
  const checksum = (node: string): Promise<string> => session.belt(`exec ${node} -- sudo sha256sum ${FILE}`);
  const expected = await checksum('node1');
  for (const [node, isRelayed] of [
    ['mg1', false],
    ['mg2', true],
    ['node2', false],
  ] as const) {
    const { code, stderr } = await session.tryBelt(`volume move kept ${node}`);
    if (code !== 0 || stderr.includes('through this computer') !== isRelayed)
      throw new Error(`the move to ${node} failed or took the wrong route: ${stderr}`);
    if ((await checksum(node)) !== expected) throw new Error(`the data on ${node} differs`);
  }
  await session.belt('docker service rm keeper');
  await session.belt('volume rm kept --node node2 --force --yes');
}
