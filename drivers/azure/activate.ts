/** Prepares a new subscription, which reports no quotas until it is registered for Microsoft.Compute. */
import { realPace } from '../../src/concurrency/clock.ts';
import { pollUntil } from '../../src/concurrency/poll.ts';
import { failureIn } from '../../src/errors.ts';
import type { Activation } from '../../src/provision/quota.ts';
import { AzureApi, type AzurePorts } from './api.ts';
import { UnregisteredProvider } from './errors.ts';
import type { AzureOptions } from './options.ts';
import { REGISTRATION_MS } from './providers.ts';

const COMPUTE = 'Microsoft.Compute';

export function createActivation(options: AzureOptions, ports: AzurePorts = {}): Activation {
  return async (regions, signal) => {
    const api = await AzureApi.open(options, ports);
    const request = { abortSignal: signal };
    const read = () => api.resources.providers.get(COMPUTE, request);
    // The validation that follows reports invalid credentials, and a role need not be allowed to read this.
    const provider = await api.look().call('groupRead', read, signal).catch(failureIn);
    if (!('registrationState' in provider) || provider.registrationState === 'Registered') return;

    await api.register(COMPUTE, signal);
    const wait = { forMs: REGISTRATION_MS, pace: ports.pace ?? realPace };
    for (const region of regions) {
      const usages = () => api.look().all('groupRead', () => api.compute.usage.list(region, request), signal);
      const isPending = (): Promise<boolean> =>
        usages().then(
          ({ length }) => length === 0,
          (error: unknown) => failureIn(error) instanceof UnregisteredProvider,
        );
      await pollUntil(isPending, (pending) => !pending, wait, signal);
    }
  };
}
