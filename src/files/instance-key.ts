/** Object store credentials from a machine's IAM role. */
import { BeltError } from '../errors.ts';
import { readEc2Metadata } from '../http/metadata.ts';
import { METADATA_ORIGIN } from '../net/addresses.ts';
import type { StoreKey } from './object-store.ts';

/** Fetches credentials for the EC2 instance role, valid for a few hours. Rejects with `failed` if there is no role. */
export async function instanceKey(signal: AbortSignal, origin: string = METADATA_ORIGIN): Promise<StoreKey> {
  try {
    const roles = 'iam/security-credentials/';
    const role = (await readEc2Metadata(origin, roles, signal))?.split('\n')[0];
    if (role === undefined) throw new Error('the machine has no role');
    const key = JSON.parse((await readEc2Metadata(origin, roles + role, signal)) ?? '{}') as Record<
      string,
      string | undefined
    >;
    const { AccessKeyId: id, SecretAccessKey: secret, Token: token } = key;
    if (id === undefined || secret === undefined) throw new Error('the role has no access key');
    return { id, secret, token };
  } catch (error) {
    throw new BeltError(
      'failed',
      `Failed to get object store credentials from this machine's IAM role: ${(error as Error).message}`,
      {
        cause: error,
        hint: 'Pass --store-key to use an access key instead.',
      },
    );
  }
}
