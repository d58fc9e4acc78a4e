import * as v from 'valibot';
import { createDriver } from '../../drivers/openstack/driver.ts';
import { OpenStackOptions } from '../../drivers/openstack/options.ts';
import { clusterTag } from '../../drivers/openstack/tags.ts';
import { virtualPace } from '../drivers/virtual-pace.ts';
import type { FaultKind } from '../fakes/fault-plan.ts';
import { startOpenStack } from '../fakes/openstack/service.ts';
import type { CallKind, DriverFault, DriverHarness } from './driver-harness.ts';
import { driverSuite } from './driver.suite.ts';
import { ThrottleWatch } from './throttle-watch.ts';

const OPERATION: Readonly<Record<CallKind, string>> = {
  create: 'POST servers',
  list: 'GET servers',
  change: 'POST servers/action',
  destroy: 'DELETE servers',
};
const BUSY = '<html><body>503 Service Unavailable: no server is available</body></html>';

async function harness(): Promise<DriverHarness> {
  const pace = virtualPace();
  const cloud = { skewMs: 0 };
  const fake = await startOpenStack({ clock: () => pace.now() + cloud.skewMs });
  const watch = new ThrottleWatch(fake, pace);
  const options = v.parse(OpenStackOptions, {
    auth_url: fake.authUrl,
    username: 'demo',
    password: 'right',
    project_name: 'demo',
    region: 'RegionOne',
    image: 'debian-13',
    allow_from: ['203.0.113.7'],
    calls_per_second: 1000,
  });
  return {
    driver: () => createDriver(options, { pace }),
    types: ['m1.small', 'm1.medium'],
    regions: ['RegionOne', 'RegionTwo'],
    inject(fault: DriverFault) {
      const add = (call: CallKind, times: number, kind: FaultKind): void =>
        fake.faults.add({ ...kind, times, on: OPERATION[call] });
      if (fault.kind === 'lost-reply') add(fault.call, fault.times, { kind: 'lost-reply' });
      else if (fault.kind === 'slow') add(fault.call, fault.times, { kind: 'slow', delayMs: 200 });
      else if (fault.kind === 'server-error') add(fault.call, fault.times, { kind: 'answer', status: 503, body: BUSY });
      else if (fault.kind === 'throttle')
        watch.add((call) => call.name === OPERATION[fault.call], fault.times, fault.retryAfterSeconds, BUSY);
      else if (fault.kind === 'capacity') fake.settings.capacity = fake.servers().length + fault.machines;
      else if (fault.kind === 'quota') fake.settings.instances = fake.servers().length + fault.machines;
      else if (fault.kind === 'clock-skew') cloud.skewMs = fault.ms;
      else if (fault.kind === 'bad-credentials') {
        fake.settings.password = 'another';
        fake.revoke();
      } else fake.settings.pageSize = fault.size;
    },
    onCloud: async (cluster) =>
      fake
        .servers()
        .filter(({ tags }) => tags.includes(clusterTag(cluster.clusterId)))
        .map(({ id, name }) => ({ id, name })),
    settle: () => new Promise((resolve) => setTimeout(resolve, 2)),
    earlyCalls: () => watch.early,
    close: async () => {
      pace.close();
      await fake.close();
    },
  };
}

driverSuite('openstack', harness);
