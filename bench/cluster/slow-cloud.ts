/** The lab's DigitalOcean with a realistic boot time, and a delay on every connection from the operator. */
import { DigitalOceanCloud } from '../../test/lab/digitalocean.ts';
import { Lab } from '../../test/lab/lab.ts';
import { OPERATOR, PublicAddresses } from '../../test/lab/model.ts';
import { NO_REGISTRY } from '../../test/shared-cache.ts';
import { SlowLink } from '../slow-link.ts';
import type { Layout } from './project.ts';

export const BOOT_MS = 30_000;
const ROUND_TRIP_MS = 50;

export interface SlowCloud extends AsyncDisposable {
  readonly layout: Layout;
  /** When the first machine was ordered, ms since 1970. */
  orderedAt(): number;
  /** Resolves when every snapshot has been copied. */
  settled(): Promise<void>;
}

export async function openSlowCloud(workers: number): Promise<SlowCloud> {
  const lab = await Lab.open('plain');
  const cloud = await DigitalOceanCloud.start(new PublicAddresses(), BOOT_MS);
  const { account, apiUrl } = cloud.fake;
  const hasBooted = (id: string): boolean =>
    account.now() >= (account.droplets.get(Number(id))?.createdMs ?? 0) + BOOT_MS;
  lab.add({
    networks: () => cloud.networks(),
    snapshots: () => cloud.snapshots(),
    hosts: () => cloud.hosts().filter(({ name }) => hasBooted(name)),
  });

  const addresses = new PublicAddresses();
  // The managers, an image's builder and an added worker have addresses too.
  const link = await SlowLink.to(
    Array.from({ length: workers + 5 }, () => addresses.take()),
    ROUND_TRIP_MS,
  );
  const api = new URL(apiUrl);
  api.port = String(await link.proxy(api.hostname, Number(api.port)));

  return {
    layout: {
      workers,
      regions: ['fra1'],
      keys: { driver: 'digitalocean', network: 'private', allow_from: OPERATOR },
      env: { ...NO_REGISTRY, DIGITALOCEAN_ACCESS_TOKEN: 'right', DIGITALOCEAN_API_URL: api.href.replace(/\/$/, '') },
    },
    settled: () => lab.settled(),
    orderedAt: () => Math.min(...[...account.droplets.values()].map(({ createdMs }) => createdMs)),
    async [Symbol.asyncDispose]() {
      await link[Symbol.asyncDispose]();
      await lab.close();
      await cloud.fake.close();
    },
  };
}
