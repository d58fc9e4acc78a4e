/** RunInstances as EC2 does it: idempotent by ClientToken, short of capacity, all or nothing below MinCount. */
import { createHash } from 'node:crypto';
import { profileOf } from './iam.ts';
import { listOf, textOf, type Form } from './xml.ts';
import { ARM_IMAGE, architectureOf, Ec2Error, TYPES, type Instance, type Region } from './state.ts';

type Params = { [key: string]: Form };

/** The instances of the call, new ones or those the same token made before. */
export function runInstances(region: Region, p: Params, images: ReadonlySet<string>): Instance[] {
  const min = Number(textOf(p, 'MinCount'));
  const max = Number(textOf(p, 'MaxCount'));
  const token = textOf(p, 'ClientToken') ?? '';
  const fingerprint = createHash('sha256')
    .update(JSON.stringify({ ...p, ClientToken: '' }))
    .digest('hex');
  region.spend('run');
  const before = region.tokens.get(token);
  if (token !== '' && before !== undefined) {
    if (before.fingerprint !== fingerprint)
      throw new Ec2Error(
        'IdempotentParameterMismatch',
        'The client token you have provided is associated with a resource that is already deleted or has other parameters.',
      );
    return before.ids.map((id) => region.instances.get(id) as Instance);
  }
  check(region, p, images, min, max);
  region.spend('runInstances', max);
  const placement = p['Placement'];
  const zone = textOf(placement, 'AvailabilityZone') ?? (region.zones[region.instances.size % 3] as string);
  if (!region.zones.includes(zone)) throw new Ec2Error('InvalidParameterValue', `Invalid availability zone: [${zone}]`);
  const type = textOf(p, 'InstanceType') as string;
  const given = region.takeCapacity(type, zone, max);
  if (given < min) {
    region.takeCapacity(type, zone, -given);
    throw new Ec2Error(
      'InsufficientInstanceCapacity',
      `We currently do not have sufficient ${type} capacity in the Availability Zone you requested (${zone}).`,
      500,
    );
  }
  const reservation = region.newId('r');
  const made = Array.from({ length: given }, (_, index) =>
    launch(region, p, { reservation, index, zone, type, token }),
  );
  if (token !== '') region.tokens.set(token, { fingerprint, ids: made.map((i) => i.id) });
  return made;
}

/** How the ids of a default VPC's subnets begin. */
export const DEFAULT_SUBNET = 'subnet-0fa4e';

function check(region: Region, p: Params, images: ReadonlySet<string>, min: number, max: number): void {
  if (p['NetworkInterface'] !== undefined && (p['SecurityGroupId'] ?? p['SubnetId']) !== undefined)
    throw new Ec2Error(
      'InvalidParameterCombination',
      'Network interfaces and an instance-level security groups may not be specified on the same request',
    );
  if (!(min >= 1 && max >= min))
    throw new Ec2Error('InvalidParameterValue', 'The value for minCount and maxCount is not valid');
  const chosen = chosenAddress(p);
  if (chosen !== undefined && max > 1)
    throw new Ec2Error('InvalidParameterCombination', 'A private address is for one instance only');
  // A private address "is released when the instance is terminated" (user guide, "Amazon EC2 instance IP addressing").
  if ([...region.instances.values()].some((i) => i.privateIp === chosen && region.state(i) !== 'terminated'))
    throw new Ec2Error('InvalidIPAddress.InUse', `Address ${chosen} is in use.`);
  const type = textOf(p, 'InstanceType') ?? '';
  if (!TYPES.some((t) => t.name === type))
    throw new Ec2Error('InvalidParameterValue', `Invalid value '${type}' for InstanceType.`);
  if (p['CreditSpecification'] !== undefined && !type.startsWith('t'))
    throw new Ec2Error(
      'InvalidParameterCombination',
      `The ${type} instance type does not support credit specifications`,
    );
  checkAccount(region, type, max);
  const image = textOf(p, 'ImageId') ?? '';
  if (!images.has(image)) throw new Ec2Error('InvalidAMIID.NotFound', `The image id '[${image}]' does not exist`);
  if ((image === ARM_IMAGE) !== (architectureOf(type) === 'arm64'))
    throw new Ec2Error('InvalidParameterValue', 'The architecture of the instance type does not match that of the AMI');
  const key = textOf(p, 'KeyName');
  if (key !== undefined && !region.knows(region.keys.get(key)))
    throw new Ec2Error('InvalidKeyPair.NotFound', `The key pair '${key}' does not exist`);
  const userData = Buffer.from(textOf(p, 'UserData') ?? '', 'base64');
  if (userData.length > 16_384) throw new Ec2Error('InvalidParameterValue', 'User data is limited to 16384 bytes');
  for (const group of groupsOf(p))
    if (!region.knows(region.groups.get(group)))
      throw new Ec2Error('InvalidGroup.NotFound', `The security group '${group}' does not exist`);
  if (region.alive() + max > region.options.instanceLimit) {
    throw new Ec2Error(
      'VcpuLimitExceeded',
      'You have requested more vCPU capacity than your current vCPU limit allows',
    );
  }
}

function checkAccount(region: Region, type: string, count: number): void {
  const { freePlan, vcpuLimit } = region.options;
  const typed = (name: string) => TYPES.find((one) => one.name === name);
  if (freePlan && typed(type)?.isFree !== true)
    throw new Ec2Error(
      'InvalidParameterCombination',
      "The specified instance type is not eligible for Free Tier. For a list of Free Tier instance types, run 'describe-instance-types' with the filter 'free-tier-eligible=true'.",
    );
  const running = [...region.instances.values()].filter(({ target }) => target === 'running');
  const used = running.reduce((sum, one) => sum + (typed(one.type)?.vcpus ?? 0), 0);
  if (used + count * (typed(type)?.vcpus ?? 0) > vcpuLimit)
    throw new Ec2Error(
      'VcpuLimitExceeded',
      `You have requested more vCPU capacity than your current vCPU limit of ${vcpuLimit} allows for the instance bucket that the specified instance type belongs to.`,
    );
}

function groupsOf(p: Params): string[] {
  const networkInterface = listOf(p['NetworkInterface'])[0];
  const nested = typeof networkInterface === 'object' ? listOf(networkInterface['SecurityGroupId']) : [];
  return [...listOf(p['SecurityGroupId']), ...nested].filter((g): g is string => typeof g === 'string');
}

function chosenAddress(p: Params): string | undefined {
  return textOf(p, 'PrivateIpAddress') ?? textOf(listOf(p['NetworkInterface'])[0], 'PrivateIpAddress');
}

/** Subnets that EC2 made itself give public addresses, those that somebody made do not, unless the interface says. */
function wantsPublic(p: Params): boolean {
  const its = listOf(p['NetworkInterface'])[0];
  const subnet = textOf(p, 'SubnetId') ?? textOf(its, 'SubnetId') ?? DEFAULT_SUBNET;
  return (textOf(its, 'AssociatePublicIpAddress') ?? `${subnet.startsWith(DEFAULT_SUBNET)}`) !== 'false';
}

/** The tags a call's TagSpecification gives to `resource`. */
export function tagsOf(p: Params, resource: string): Map<string, string> {
  const tags = new Map<string, string>();
  for (const spec of listOf(p['TagSpecification'])) {
    if (typeof spec === 'string' || spec['ResourceType'] !== resource) continue;
    for (const tag of listOf(spec['Tag'])) tags.set(textOf(tag, 'Key') ?? '', textOf(tag, 'Value') ?? '');
  }
  return tags;
}

/** A disk goes with its instance as the image says, unless the call says otherwise (hashicorp/packer#1783). */
function keptDisksOf(region: Region, p: Params): string[] {
  const going = listOf(p['BlockDeviceMapping'])
    .filter((one) => textOf((one as Params)['Ebs'], 'DeleteOnTermination') === 'true')
    .map((one) => textOf(one, 'DeviceName'));
  return (region.images.get(textOf(p, 'ImageId') ?? '')?.keptDisks ?? []).filter((name) => !going.includes(name));
}

function launch(
  region: Region,
  p: Params,
  at: { reservation: string; index: number; zone: string; type: string; token: string },
): Instance {
  const now = region.now();
  const instance: Instance = {
    id: region.newId('i'),
    reservation: at.reservation,
    launchIndex: at.index,
    clientToken: at.token,
    type: at.type,
    image: textOf(p, 'ImageId') as string,
    key: textOf(p, 'KeyName'),
    zone: at.zone,
    groups: groupsOf(p),
    tags: tagsOf(p, 'instance'),
    launchedMs: now,
    target: 'running',
    arrivesMs: now + region.options.bootMs,
    userData: textOf(p, 'UserData'),
    spot: textOf(p['InstanceMarketOptions'], 'MarketType') === 'spot',
    privateIp: chosenAddress(p) ?? region.address('private'),
    publicIp: wantsPublic(p) ? region.address('public') : null,
    httpTokens: textOf(p['MetadataOptions'], 'HttpTokens') ?? 'optional',
    hopLimit: textOf(p['MetadataOptions'], 'HttpPutResponseHopLimit') ?? '1',
    profile: profileOf(p),
    credits: textOf(p['CreditSpecification'], 'CpuCredits'),
    encrypted: listOf(p['BlockDeviceMapping'])
      .filter((one) => textOf((one as Params)['Ebs'], 'Encrypted') === 'true')
      .map((one) => textOf(one, 'DeviceName')),
    isProtected: false,
    keptDisks: keptDisksOf(region, p),
  };
  region.instances.set(instance.id, instance);
  return instance;
}
