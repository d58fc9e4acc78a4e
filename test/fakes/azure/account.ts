/** What a subscription is allowed: resource providers, regions, vCPU quotas, SSH key types and security types. */
import { ArmError, type Body, type Size, type Subscription, type SubscriptionOptions } from './state.ts';

/** A subscription created today, for `startAzure`. The MFA challenge applies to `USER_TOKEN` only. */
export const newSubscription = (): Partial<SubscriptionOptions> => ({
  unregistered: ['Microsoft.Compute', 'Microsoft.Network'],
  closedRegions: ['westeurope'],
  familyQuota: new Map([['standardBSFamily', 0]]),
  coreQuota: 10,
  requiresMfa: true,
  securityType: 'TrustedLaunch',
});

/** The token of a user who ran `az login` without a second factor. */
export const USER_TOKEN = 'fake.user.token';
export const MFA_CLAIMS = btoa('{"access_token":{"acrs":{"essential":true,"values":["p1"]}}}');

export function registrationState(sub: Subscription, namespace: string): string {
  if (!sub.options.unregistered.includes(namespace)) return 'Registered';
  const doneMs = sub.registrations.get(namespace);
  if (doneMs === undefined) return 'NotRegistered';
  return sub.now() < doneMs + ALL_REGIONS_MS ? 'Registering' : 'Registered';
}

/** A provider works in a region long before it is registered in all of them. */
const ALL_REGIONS_MS = 900_000;

const isUsable = (sub: Subscription, namespace: string): boolean =>
  !sub.options.unregistered.includes(namespace) ||
  sub.now() >= (sub.registrations.get(namespace) ?? Number.POSITIVE_INFINITY);

/** Throws unless the subscription may create a resource of this type in this location. */
export function checkAccess(sub: Subscription, type: string, name: string, location: unknown): void {
  const [namespace = ''] = type.split('/');
  if (!isUsable(sub, namespace))
    throw new ArmError(
      409,
      'MissingSubscriptionRegistration',
      `The subscription is not registered to use namespace '${namespace}'.`,
    );
  if (sub.options.closedRegions.includes(String(location)))
    throw new ArmError(
      403,
      'RequestDisallowedByAzure',
      `Resource '${name}' was disallowed by Azure: The selected region is currently not accepting new customers: https://aka.ms/locationineligible.`,
    );
}

/** The vCPU usages. The list is empty until Microsoft.Compute is registered. */
export function usages(sub: Subscription): Body[] {
  if (!isUsable(sub, 'Microsoft.Compute')) return [];
  const families = [...new Set(sub.sizes.map(({ family }) => family))];
  return [undefined, ...families].map((family) => ({
    unit: 'Count',
    currentValue: sub.usedCores(family),
    limit: limitOf(sub, family),
    name: { value: family ?? 'cores', localizedValue: family ?? 'Total Regional vCPUs' },
  }));
}

const limitOf = ({ options }: Subscription, family: string | undefined): number =>
  family === undefined ? options.coreQuota : (options.familyQuota.get(family) ?? 100_000);

/** Throws when `count` more machines of this size exceed the quota of the family or of the region. */
export function checkQuota(sub: Subscription, size: Size, count: number, location: unknown): void {
  for (const family of [size.family, undefined]) {
    const [limit, used, more] = [limitOf(sub, family), sub.usedCores(family), size.vcpus * count];
    if (used + more <= limit) continue;
    throw new ArmError(
      409,
      'OperationNotAllowed',
      `Operation could not be completed as it results in exceeding approved ${family ?? 'Total Regional'} Cores quota. Additional details - Deployment Model: Resource Manager, Location: ${location}, Current Limit: ${limit}, Current Usage: ${used}, Additional Required: ${more}, (Minimum) New Limit Required: ${used + more}.`,
    );
  }
}

/** Checks the SSH keys and the security type of a machine or scale set profile, and fills in the default type. */
export function settleProfile(sub: Subscription, profile: Body): void {
  for (const [, kind, blob = ''] of JSON.stringify(profile['osProfile'] ?? {}).matchAll(/"keyData":"(\S+) ([^ "]+)/g))
    if (kind !== 'ssh-ed25519' && !(kind === 'ssh-rsa' && Buffer.from(blob, 'base64').length > 256))
      throw new ArmError(400, 'InvalidParameter', 'The value of linuxConfiguration.ssh.publicKeys.keyData is invalid.');
  const requested = (profile['securityProfile'] as Body | undefined)?.['securityType'];
  if (requested === 'Standard' && !sub.options.takesStandardSecurity)
    throw new ArmError(400, 'BadRequest', "The value 'Standard' is not available for property 'securityType'.");
  profile['securityProfile'] = { securityType: requested ?? sub.options.securityType };
}

const ADDRESS = 'Microsoft.Network/publicIPAddresses';

export function networkUsages(sub: Subscription, location: unknown) {
  const currentValue = sub.list(null, ADDRESS).filter(({ body }) => body['location'] === location).length;
  const limit = sub.options.addressQuota ?? 100_000;
  return ['PublicIPAddresses', 'IPv4StandardSkuPublicIpAddresses'].map((value) => ({
    unit: 'Count',
    currentValue,
    limit,
    name: { value },
  }));
}

/** Throws for a new address beyond the quota, and for a new machine in a zone that is closed to its size. */
export function checkNewResource(sub: Subscription, type: string, body: Body): void {
  const { addressQuota, closedZones = {} } = sub.options;
  if (
    type === ADDRESS &&
    addressQuota !== undefined &&
    networkUsages(sub, body['location'])[0].currentValue >= addressQuota
  )
    throw new ArmError(
      400,
      'PublicIPCountLimitReached',
      `The limit of ${addressQuota} public IP addresses is reached.`,
    );

  const size = body['properties']?.hardwareProfile?.vmSize ?? body['sku']?.name;
  if (closedZones[size]?.includes(body['zones']?.[0]))
    throw new ArmError(409, 'SkuNotAvailable', `The size ${size} is not available in this zone.`);
}

export function restrictionsOf(sub: Subscription, size: string, location: string): Body[] {
  const zones = sub.options.closedZones?.[size];
  if (zones === undefined) return [];
  const restrictionInfo = { locations: [location], zones };
  return [{ type: 'Zone', values: [location], restrictionInfo, reasonCode: 'NotAvailableForSubscription' }];
}
