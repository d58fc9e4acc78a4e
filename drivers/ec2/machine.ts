/** An instance as a machine. Its id is `region/i-…`, since ids are unique in a region only. */
import type * as Sdk from '@aws-sdk/client-ec2';
import type { Machine, MachineStatus, MachineType } from '../../src/machines/machine.ts';
import { decodeNames } from '../../src/machines/name-runs.ts';
import { BeltError } from '../../src/errors.ts';
import { mayGetAddress } from '../../src/provision/driver.ts';
import { OURS } from './api.ts';
import { FORMER_USER, LOGIN_TAG } from './kept-defaults.ts';

/** What an instance does not say itself. */
export interface MachineFacts {
  readonly region: string;
  /** The configured user, which wins over that of the image. */
  readonly sshUser: string | undefined;
  /** Whether new machines get a public address. */
  readonly isPublic: boolean;
  readonly nowMs: number;
  /** Undefined before the types were listed: their memory is not known then. */
  readonly types: readonly MachineType[] | undefined;
}

/** `names`: those of the call that made it; left out, they are read from its tag. */
export function machineOf(instance: Sdk.Instance, facts: MachineFacts, names?: readonly string[]): Machine {
  const { [OURS]: _ours, 'belt.names': encoded = '', Name = '', ...tags } = tagsOf(instance);
  const zone = instance.Placement?.AvailabilityZone;
  const network = instance.NetworkInterfaces?.[0];
  return {
    name: (names ?? decodeNames(encoded))[instance.AmiLaunchIndex ?? 0] ?? Name,
    driver: 'ec2',
    id: `${facts.region}/${instance.InstanceId}`,
    status: statusOf(instance, facts),
    publicIpv4: instance.PublicIpAddress ?? network?.Association?.PublicIp ?? null,
    privateIpv4: instance.PrivateIpAddress ?? network?.PrivateIpAddress ?? null,
    network: vpcOf(instance),
    // The internet gateway translates: the machine sees its private address only.
    publicOnInterface: false,
    sshPort: 22,
    sshUser: facts.sshUser ?? imageUser(tags),
    memoryMb: facts.types?.find((type) => type.name === instance.InstanceType)?.memoryMb ?? null,
    region: facts.region,
    datacenter: `ec2:${facts.region}${zone === undefined ? '' : `/${zone}`}`,
    image: instance.ImageId ?? null,
    size: instance.InstanceType ?? '',
    ...(instance.InstanceLifecycle === 'spot' ? { spot: true } : {}),
    createdAt: createdAt(instance)?.toISOString() ?? null,
    tags,
  };
}

/** The tag ends up in SSH commands, so anything but a user name is ignored. */
export function imageUser(tags: Readonly<Record<string, string>>): string {
  const user = tags[LOGIN_TAG] ?? '';
  return /^[a-z_][a-z0-9_-]{0,31}$/.test(user) ? user : FORMER_USER;
}

/** `LaunchTime` is the time of the last start. The primary interface is attached once, at creation. */
function createdAt({ NetworkInterfaces = [], LaunchTime }: Sdk.Instance): Date | undefined {
  const primary = NetworkInterfaces.find(({ Attachment }) => Attachment?.DeviceIndex === 0);
  return primary?.Attachment?.AttachTime ?? LaunchTime;
}

function vpcOf(instance: Sdk.Instance): string | null {
  const vpc = instance.VpcId ?? instance.NetworkInterfaces?.[0]?.VpcId;
  return vpc === undefined ? null : `ec2:${vpc}`;
}

export function tagsOf(tagged: { readonly Tags?: readonly Sdk.Tag[] | undefined }): Record<string, string> {
  return Object.fromEntries((tagged.Tags ?? []).map((tag) => [tag.Key ?? '', tag.Value ?? '']));
}

export function statusOf(
  instance: Sdk.Instance,
  { isPublic, nowMs }: Pick<MachineFacts, 'isPublic' | 'nowMs'>,
): MachineStatus {
  switch (instance.State?.Name) {
    case 'pending':
      return 'new';
    case 'running': {
      if (instance.PublicIpAddress !== undefined) return 'active';
      const isEarly = isPublic && mayGetAddress(instance.LaunchTime?.getTime() ?? 0, nowMs);
      return isEarly || instance.PrivateIpAddress === undefined ? 'new' : 'active';
    }
    case 'stopped':
      return 'off';
    default:
      return 'unknown';
  }
}

/**
 * The error of a start that EC2 accepted and then abandoned: the instance is stopped again, with a later
 * `LaunchTime` than in `before`. Right after the call a list may still show the old stopped state, which is no failure.
 */
export function failedStart(before: Sdk.Instance | undefined, now: Sdk.Instance): BeltError | null {
  const isLater = Number(now.LaunchTime) > Number(before?.LaunchTime);
  if (now.State?.Name !== 'stopped' || !isLater) return null;
  const { Code = '', Message = 'no reason given' } = now.StateReason ?? {};
  const code = Code.endsWith('InsufficientInstanceCapacity') ? 'driver_capacity' : 'driver';
  return new BeltError(code, `EC2 failed to start the instance: ${Message.slice(0, 300)}`, {
    hint: { rerun: true },
  });
}
