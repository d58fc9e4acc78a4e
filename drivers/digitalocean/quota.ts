/** The account's droplet quota and usage. */
import type { QuotaReader } from '../../src/provision/quota.ts';
import { type ApiPorts, DigitalOceanApi } from './api.ts';
import type { DigitalOceanOptions } from './options.ts';

/** Makes two calls, regardless of the number of regions. */
export function createQuotaReader(options: DigitalOceanOptions, ports: ApiPorts = {}): QuotaReader {
  return async (_regions, signal) => {
    const api = (await DigitalOceanApi.open(options, ports)).look();
    const [{ droplet_limit: most }, used] = await Promise.all([api.account(signal), api.countDroplets(signal)]);
    return [{ of: 'machines', region: null, most, used }];
  };
}
