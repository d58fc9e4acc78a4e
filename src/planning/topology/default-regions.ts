/** The regions that belt proposes when the user has chosen none. Pure. */

/** Each list is in order of preference. Azure's zones are those of the region that the driver is configured with. */
const CLOUD_REGIONS: Readonly<Record<string, readonly string[]>> = {
  digitalocean: ['nyc3', 'sfo3', 'tor1', 'ams3', 'lon1', 'fra1', 'sgp1'],
  ec2: ['us-east-1a', 'us-east-1b', 'us-east-1c', 'us-east-1d'],
  openstack: ['RegionOne'],
  hetzner: ['fsn1', 'nbg1', 'hel1'],
};

/** Simulated regions can have any name. */
const LETTERS = [...'abcdefghijklmnopqrstuvwxyz'];

/** Returns the regions to propose for a driver. `region` is the value of its `region` option. */
export function proposedRegions(driver: string, region: string): readonly string[] {
  if (driver === 'azure') return [1, 2, 3].map((zone) => `${region}/${zone}`);
  return CLOUD_REGIONS[driver] ?? LETTERS;
}
