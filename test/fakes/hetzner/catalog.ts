/** What the Hetzner fake sells. The names are real, and the prices are only plausible. */

const ZONES = {
  fsn1: 'eu-central',
  nbg1: 'eu-central',
  hel1: 'eu-central',
  ash: 'us-east',
  hil: 'us-west',
  sin: 'ap-southeast',
};
export const LOCATIONS = Object.entries(ZONES).map(([name, network_zone], at) => ({
  id: at + 1,
  name,
  network_zone,
  description: name,
  city: name,
  country: 'DE',
  latitude: 50.5,
  longitude: 12.4,
}));

const EUROPE = ['fsn1', 'nbg1', 'hel1'];
const ALL = Object.keys(ZONES);
const WITHDRAWN = { announced: '2025-10-16T06:00:00+00:00', unavailable_after: '2025-12-31T23:59:59+00:00' };

const price = (net: number) => ({ net: net.toFixed(10), gross: (net * 1.19).toFixed(16) });
const pricesIn = (locations: string[], hourly: number) =>
  locations.map((location) => {
    const net = hourly * (location === 'sin' ? 2 : EUROPE.includes(location) ? 1 : 1.25);
    const traffic = { included_traffic: 21_990_232_555_520, price_per_tb_traffic: price(1) };
    return { location, price_hourly: price(net), price_monthly: price(net * 624), ...traffic };
  });

/** Name, cores, memory and disk in GB, hourly price, locations, and the locations that have withdrawn it. */
const TYPES: [string, number, number, number, number, string[], string[]?][] = [
  ['cpx11', 2, 2, 40, 0.008, ALL, [...EUROPE, 'sin']],
  ['cpx21', 3, 4, 80, 0.016, ALL, [...EUROPE, 'sin']],
  ['cx22', 2, 4, 40, 0.006, EUROPE, EUROPE],
  ['cax11', 2, 4, 40, 0.006, EUROPE],
  ['cx23', 2, 4, 40, 0.0064, EUROPE],
  ['cx33', 4, 8, 80, 0.0104, EUROPE],
  ['cx43', 8, 16, 160, 0.0192, EUROPE],
  ['cpx12', 1, 2, 40, 0.0128, [...EUROPE, 'sin']],
  ['cpx22', 2, 4, 80, 0.016, [...EUROPE, 'sin']],
  ['ccx33', 8, 32, 240, 0.1, ALL],
  ['ccx13', 2, 8, 80, 0.05, ALL],
  ['ccx23', 4, 16, 160, 0.08, ALL],
];

export function serverTypes(isInStock: (type: string, location: string) => boolean) {
  return TYPES.map(([name, cores, memory, disk, hourly, locations, withdrawn = []], at) => ({
    id: at + 22,
    name,
    description: name.toUpperCase(),
    cores,
    memory,
    disk,
    architecture: name.startsWith('cax') ? 'arm' : 'x86',
    cpu_type: name.startsWith('ccx') ? 'dedicated' : 'shared',
    storage_type: 'local',
    deprecated: withdrawn.length === locations.length,
    deprecation: withdrawn.length === locations.length ? WITHDRAWN : null,
    prices: pricesIn(locations, hourly),
    locations: LOCATIONS.filter((one) => locations.includes(one.name)).map(({ id, name: location }) => ({
      id,
      name: location,
      deprecation: withdrawn.includes(location) ? WITHDRAWN : null,
      available: !withdrawn.includes(location) && isInStock(name, location),
    })),
  }));
}

export const BALANCER_TYPES = (
  [
    ['lb11', 25, 5, 0.012],
    ['lb21', 75, 15, 0.034],
    ['lb31', 150, 30, 0.068],
  ] as const
).map(([name, max_targets, max_services, hourly], at) => ({
  id: at + 1,
  name,
  description: name.toUpperCase(),
  deprecated: null,
  max_targets,
  max_services,
  max_connections: 10_000,
  max_assigned_certificates: 10,
  prices: pricesIn(ALL, hourly),
}));

export const SYSTEM_IMAGES = ['debian-12', 'debian-13', 'ubuntu-24.04'].flatMap((name, at) =>
  ['x86', 'arm'].map((architecture, other) => ({
    id: 100 + at * 2 + other,
    type: 'system',
    status: 'available',
    name,
    description: name,
    architecture,
    os_flavor: name.split('-')[0],
    os_version: name.split('-')[1],
    created: '2025-08-18T06:00:00+00:00',
    created_from: null,
    bound_to: null,
    deleted: null,
    deprecated: null,
    disk_size: 5,
    image_size: null,
    labels: {},
    protection: { delete: false },
    rapid_deploy: true,
  })),
);
