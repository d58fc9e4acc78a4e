/** EBS volumes, with the rules that moto lacks: request tokens, zones, one attachment, slots, and changes that take time. */
import { type Action, filtered, type Params, tagSet, texts } from './query.ts';
import { tagsOf } from './run-instances.ts';
import { Ec2Error, type Region } from './state.ts';
import { textOf } from './xml.ts';

/** The volumes after all changes that are due. */
function current(region: Region) {
  for (const volume of region.volumes.values()) {
    const instance = region.instances.get(volume.instance);
    if (instance !== undefined && region.state(instance) === 'terminated') volume.instance = undefined;
    if (volume.doneMs > region.now() || (volume.change === 'attaching' && volume.hangs)) continue;
    if (volume.isDoomed) region.volumes.delete(volume.id);
    if (volume.change === 'deleting') region.volumes.delete(volume.id);
    if (volume.change === 'detaching' && volume.isMounted) continue;
    if (volume.change === 'detaching') volume.instance = undefined;
    volume.change = undefined;
  }
  return [...region.volumes.values()];
}

export const volumesOn = (region: Region, id: string) => current(region).filter(({ instance }) => instance === id);

function find(region: Region, id: string | undefined) {
  const volume = current(region).find((one) => one.id === id);
  if (!region.knows(volume)) throw new Ec2Error('InvalidVolume.NotFound', `The volume '${id}' does not exist.`);
  return volume;
}

function idle(region: Region, p: Params, canceled?: string) {
  region.spend('mutate');
  const volume = find(region, textOf(p, 'VolumeId'));
  if (volume.change !== undefined && volume.change !== canceled)
    throw new Ec2Error('IncorrectState', `${volume.id} is ${volume.change}`);
  return volume;
}

function begin(region: Region, volume, change: string, fields = {}) {
  Object.assign(volume, fields, { change, doneMs: region.now() + region.options.bootMs / 2 });
  return { volumeId: volume.id };
}

function render({ id, size, zone, tags, instance, device, change, isMounted }) {
  const status = { attaching: 'attaching', detaching: isMounted ? 'busy' : 'detaching' }[change] ?? 'attached';
  return {
    ...{ volumeId: id, size, availabilityZone: zone, tagSet: tagSet(tags) },
    status: instance ? 'in-use' : ({ creating: 'creating', deleting: 'deleting' }[change] ?? 'available'),
    attachmentSet: instance ? [{ instanceId: instance, device, status, deleteOnTermination: false }] : [],
  };
}

const field = ({ id, tags }, name: string) => (name === 'volume-id' ? id : tags.get(name.replace(/^tag:/, '')));

export const VOLUME_ACTIONS: Readonly<Record<string, Action>> = {
  DescribeVolumes: (region, p) => {
    region.spend('describe');
    const ids = texts(p['VolumeId']);
    const all = ids.length > 0 ? ids.map((id) => find(region, id)) : current(region).filter((one) => region.knows(one));
    return { volumeSet: filtered(all, p, field).map(render) };
  },
  DescribeVolumesModifications: (region, p) => ({
    volumeModificationSet: filtered(current(region), p, field)
      .filter(({ isModified }) => isModified)
      .map(({ id, change }) => ({ volumeId: id, modificationState: change === 'modifying' ? change : 'optimizing' })),
  }),
  CreateVolume: (region, p) => {
    region.spend('mutate');
    const token = textOf(p, 'ClientToken');
    const earlier = current(region).find((one) => one.token === token);
    if (earlier !== undefined) return render(earlier);
    if (region.volumeTokens.has(token))
      throw new Ec2Error('IdempotentParameterMismatch', 'The client token belongs to a volume that no longer exists');

    const zone = textOf(p, 'AvailabilityZone');
    if (!region.zones.includes(zone)) throw new Ec2Error('InvalidZone.NotFound', `The zone '${zone}' does not exist.`);
    const volume = { id: region.newId('vol'), token, zone, tags: tagsOf(p, 'volume'), madeMs: region.now() };
    region.volumes.set(volume.id, volume);
    region.volumeTokens.add(token);
    return begin(region, volume, 'creating', { size: Number(textOf(p, 'Size')), isDoomed: region.options.deniesKey });
  },
  AttachVolume: (region, p) => {
    const volume = idle(region, p);
    const instance = region.instances.get(textOf(p, 'InstanceId'));
    const device = textOf(p, 'Device');
    if (instance === undefined) throw new Ec2Error('InvalidInstanceID.NotFound', 'The instance does not exist');
    if (volume.instance) throw new Ec2Error('VolumeInUse', `${volume.id} is already attached to an instance`);
    if (volume.zone !== instance.zone)
      throw new Ec2Error('InvalidVolume.ZoneMismatch', 'The volume is not in the availability zone of the instance');

    const others = volumesOn(region, instance.id);
    if (others.length >= 26) throw new Ec2Error('AttachmentLimitExceeded', 'The instance has no free slot');
    if (others.some((one) => one.device === device))
      throw new Ec2Error('InvalidParameterValue', `Attachment point ${device} is already in use`);
    return begin(region, volume, 'attaching', {
      instance: instance.id,
      device,
      hangs: region.options.hangsAttachments,
    });
  },
  DetachVolume: (region, p) => {
    const volume = idle(region, p, 'attaching');
    if (volume.instance !== textOf(p, 'InstanceId'))
      throw new Ec2Error('InvalidAttachment.NotFound', 'The volume is not attached to the instance');
    return begin(region, volume, 'detaching', textOf(p, 'Force') === 'true' ? { isMounted: false } : {});
  },
  ModifyVolume: (region, p) => {
    const volume = idle(region, p);
    if (volume.isModified) throw new Ec2Error('IncorrectModificationState', `${volume.id} is in state OPTIMIZING`);
    return begin(region, volume, 'modifying', { size: Number(textOf(p, 'Size')), isModified: true });
  },
  DeleteVolume: (region, p) => {
    const volume = idle(region, p);
    if (volume.instance) throw new Ec2Error('VolumeInUse', `${volume.id} is attached to ${volume.instance}`);
    return begin(region, volume, 'deleting');
  },
};
