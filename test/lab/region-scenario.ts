/** A region fails together with its API. */
import { waitForOverlayTraffic } from './checks.ts';

/** mg1 is in the lost region, and mg0 and node1 are in another one. */
export async function loseRegion(session) {
  session.setup.destroy('mg1');
  await session.lab.settled();
  session.setup.hangRegion('eu-west-1');

  await session.belt('swarm rebuild --create --yes');
  await session.belt('swarm promote node1');
  await session.belt('docker service update --detach --no-resolve-image --env-add RELEASE=2 web');
  await waitForOverlayTraffic(session, ['mg0', 'node1'], 240_000);

  session.setup.hangRegion(null);
  await session.belt('rm mg1 --yes');
  await session.belt('network apply');
  await session.belt('backup create --to backups --yes');
}
