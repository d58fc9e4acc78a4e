/** Takes one region of a fake cloud down. Its machines keep their last status wherever the API still lists them. */

const answer = (status) => ({ kind: 'answer', status });
const FAULTS = {
  refuses: answer(503),
  hangs: { kind: 'hang' },
  'rejects the credentials': answer(401),
  throttles: answer(429),
  'has a bad gateway': answer(502),
};

/** The ways in which an API fails. */
export const FAILURES = Object.keys(FAULTS);

/** `lists dead machines` leaves every query working, while no action on the region's machines ends. */
export const OUTAGES = [...FAILURES, 'lists dead machines'];

const mentions = ({ path, body }, words) => words.some((word) => `${path}/ ${body}`.includes(word));
const isQuery = ({ method, name }) => method === 'GET' || name.startsWith('Describe');

/** The paths of Azure's lists that include a resource. */
function listsOf({ id }) {
  const inGroup = id.toLowerCase().replace(/[^/]+$/, '');
  return [inGroup, inGroup.replace(/\/resourcegroups\/[^/]+/, '')];
}

/** Which calls require the region. DigitalOcean and Hetzner answer lists centrally. */
const CONCERNS = {
  // The fake has one address, so only a request's signature names the region.
  ec2: (_fake, region, call) => call.headers.authorization.includes(`/${region}/`),
  openstack: (_fake, region, call) => call.path.includes(region),
  // Resource Manager serves a resource group from a backup region, so only the region's own resources fail.
  // It sends the list of a type to every region that has such a resource in the list's subscription or group.
  azure: ({ subscription }, region, call) => {
    const own = [...subscription.resources.values()].filter(({ body }) => body.location === region);
    const path = `${call.path.toLowerCase()}/`;
    return (
      mentions(call, [`/locations/${region}/`, `"location":"${region}"`]) ||
      own.some(({ id }) => path.startsWith(`${id.toLowerCase()}/`)) ||
      own.some((resource) => listsOf(resource).includes(path))
    );
  },
  digitalocean: ({ account }, region, call) => {
    const own = [...account.droplets.values()].filter((one) => one.region === region);
    return !isQuery(call) && mentions(call, [`"region":"${region}"`, ...own.map(({ id }) => `/droplets/${id}/`)]);
  },
  hetzner: ({ project }, region, call) => {
    const own = project.all('servers').filter(({ location }) => location.name === region);
    return !isQuery(call) && mentions(call, [`"location":"${region}"`, ...own.map(({ id }) => `/servers/${id}/`)]);
  },
};

/** Returns the function that ends the outage. */
export function failRegion(driver, fake, region, outage = 'hangs') {
  let isDown = true;
  const on = (call) => isDown && (outage in FAULTS || !isQuery(call)) && CONCERNS[driver](fake, region, call);
  // These two accept an action, and complete it when the region is back.
  const frozen = (fake.account ?? fake.project)?.frozenRegions;
  frozen?.add(region);
  if (outage in FAULTS || frozen === undefined)
    fake.faults.add({ ...(FAULTS[outage] ?? FAULTS.hangs), on, times: Number.POSITIVE_INFINITY });

  return () => {
    isDown = false;
    frozen?.delete(region);
  };
}
