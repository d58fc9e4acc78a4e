/**
 * Runs the driver conformance suite against a real control plane. Transport faults are injected only with
 * BELT_OPENSTACK=whole, which takes an hour on two cores. The suite always covers them against the fake.
 */
import * as v from 'valibot';

import { createDriver } from '../../../drivers/openstack/driver.ts';
import { OpenStackOptions } from '../../../drivers/openstack/options.ts';
import { clusterTag } from '../../../drivers/openstack/tags.ts';
import { realPace } from '../../../src/concurrency/clock.ts';
import type { CallKind, DriverFault, DriverHarness } from '../../conformance/driver-harness.ts';
import { DRIVER_CASES } from '../../conformance/driver-cases.ts';
import { driverSuite, type Exemptions } from '../../conformance/driver.suite.ts';
import { ThrottleWatch } from '../../conformance/throttle-watch.ts';
import type { FaultKind } from '../../fakes/fault-plan.ts';
import { clouds, Probe, faultyTransport } from './cloud.ts';

const OPERATION: Readonly<Record<CallKind, string>> = {
  create: 'POST servers',
  list: 'GET servers',
  change: 'POST servers/action',
  destroy: 'DELETE servers',
};
const BUSY = '<html><body>Busy</body></html>';
/** A memory size, in MB, at which only one server fits on each host. */
const WIDE_MB = 500_000;

/** Free projects. Each case takes one, so that it has its own quotas and flavors. */
const projects = Object.keys(clouds()).filter((name) => /^room\d+$/.test(name));

/** Waits for a free project. A timed-out case may still be cleaning up when the next one starts. */
async function takeProject(): Promise<string> {
  for (;;) {
    const project = projects.pop();
    if (project !== undefined) return project;
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
}

async function harness(): Promise<DriverHarness> {
  const project = await takeProject();
  const [probe, admin] = await Promise.all([Probe.login(project), Probe.login('admin')]);
  const net = faultyTransport();
  const watch = new ThrottleWatch(net, realPace);
  const cloud = { skewMs: 0 };
  const pace = { ...realPace, now: () => realPace.now() + cloud.skewMs };
  const options = v.parse(OpenStackOptions, {
    ...clouds()[project]?.auth,
    region: 'RegionOne',
    image: 'debian-13',
    allow_from: ['203.0.113.7'],
    calls_per_second: 1000,
  });
  const setQuota = (instances: number): Promise<unknown> =>
    admin.request('PUT', 'compute', `/os-quota-sets/${probe.project}`, { quota_set: { instances, force: true } });
  const tiny = `${project}.tiny`;
  const setMemory = async (ram: number): Promise<void> => {
    const { flavors } = await probe.request<{ flavors: Named[] }>('GET', 'compute', '/flavors');
    const old = flavors.find(({ name }) => name === tiny);
    await admin.request('DELETE', 'compute', `/flavors/${old?.id}`);
    const body = { flavor: { name: tiny, ram, vcpus: 1, disk: 1, 'os-flavor-access:is_public': false } };
    const { flavor } = await admin.request<{ flavor: Named }>('POST', 'compute', '/flavors', body);
    const access = { addTenantAccess: { tenant: probe.project } };
    await admin.request('POST', 'compute', `/flavors/${flavor.id}/action`, access);
  };
  const cleanups: (() => Promise<unknown>)[] = [];
  return {
    driver: () => createDriver(options, { pace, send: net.send }),
    types: [tiny, `${project}.small`],
    regions: ['RegionOne', 'RegionOne'],
    async inject(fault: DriverFault) {
      const add = (call: CallKind, times: number, kind: FaultKind): void =>
        net.faults.add({ ...kind, times, on: OPERATION[call] });
      if (fault.kind === 'lost-reply') add(fault.call, fault.times, { kind: 'lost-reply' });
      else if (fault.kind === 'slow') add(fault.call, fault.times, { kind: 'slow', delayMs: 200 });
      else if (fault.kind === 'server-error') add(fault.call, fault.times, { kind: 'answer', status: 503, body: BUSY });
      else if (fault.kind === 'throttle')
        watch.add((call) => call.name === OPERATION[fault.call], fault.times, fault.retryAfterSeconds, BUSY);
      else if (fault.kind === 'clock-skew') cloud.skewMs = fault.ms;
      else if (fault.kind === 'bad-credentials') net.corruptsCredentials = true;
      else if (fault.kind === 'page-size') net.pageSize = fault.size;
      else if (fault.kind === 'capacity') {
        cleanups.push(() => setMemory(512));
        await setMemory(WIDE_MB);
      } else {
        const { servers } = await probe.request<{ servers: Named[] }>('GET', 'compute', '/servers?limit=1000');
        cleanups.push(() => setQuota(-1));
        await setQuota(servers.length + fault.machines);
      }
    },
    onCloud: async ({ clusterId }) => {
      const path = `/servers?limit=1000&tags=${clusterTag(clusterId)}`;
      return (await probe.request<{ servers: Named[] }>('GET', 'compute', path)).servers;
    },
    // Each poll costs Nova 0.1 s of CPU, which delays the machines of other cases.
    settle: () => new Promise((resolve) => setTimeout(resolve, 1_000)),
    earlyCalls: () => watch.early,
    // Keep the machines: removal has its own case, and the whole control plane is discarded afterwards.
    async close() {
      for (const cleanup of cleanups) await cleanup();
      projects.push(project);
    },
  };
}

interface Named {
  readonly id: string;
  readonly name: string;
}

/** The CI step has its own timeout. A case takes twenty times as long on a busy machine. */
const CASE_MS = 1_800_000;

const ON_DEMAND = 'covered by the fake; runs here with BELT_OPENSTACK=whole';
const faultCases = Object.keys(DRIVER_CASES).filter((title) => /^(create|list|power|destroy): /.test(title));
const exemptions: Exemptions =
  process.env['BELT_OPENSTACK'] === 'whole'
    ? {}
    : {
        ...Object.fromEntries(faultCases.map((title) => [title, ON_DEMAND])),
        'creates a hundred over two regions': 'session.e2e.ts creates a hundred; runs here with BELT_OPENSTACK=whole',
      };

driverSuite('openstack on a real control plane', harness, exemptions, { timeoutMs: CASE_MS, isConcurrent: true });
