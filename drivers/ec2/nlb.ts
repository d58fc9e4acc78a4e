/** Reads and changes one Network Load Balancer, with its listeners and target groups. */
import { hash } from 'node:crypto';
import type * as Elb from '@aws-sdk/client-elastic-load-balancing-v2';

import type { Pace } from '../../src/concurrency/clock.ts';
import { lookFor } from '../../src/concurrency/poll.ts';
import { BeltError, isBeltError } from '../../src/errors.ts';
import type { BalancerSettings } from '../../src/planning/load-balancers/model.ts';
import { CONNECTION_DRAIN_S, PROVISIONING_MS } from '../../src/provision/load-balancers.ts';
import { partName } from '../../src/provision/parts.ts';
import type { Ec2Region } from './api.ts';
import { ownTags } from './groups.ts';
import { isActive, missingFrom, type NlbState, type TargetGroup } from './nlb-state.ts';

const CHECK = { HealthCheckIntervalSeconds: 10, HealthyThresholdCount: 2, UnhealthyThresholdCount: 2 } as const;
const PROXY_PROTOCOL = 'proxy_protocol_v2.enabled';
/** A change of targets takes up to three minutes to reach all of a balancer's nodes, on top of the drain, ms. */
const DEREGISTRATION_MS = CONNECTION_DRAIN_S * 1000 + 240_000;
const PAGES_MAX = 100;

export interface NlbPorts {
  /** The region, with the client of Elastic Load Balancing. */
  readonly api: Ec2Region;
  readonly sdk: typeof import('./elb-sdk.ts');
  readonly pace: Pace;
  readonly signal: AbortSignal;
}

/** Where a new balancer is created. */
export interface NlbPlacement {
  readonly vpc: string;
  readonly securityGroup: string;
  readonly subnets: readonly string[];
}

export class Nlb {
  readonly #ports: NlbPorts;
  readonly #sdk: NlbPorts['sdk'];
  readonly #clusterId: string;
  readonly #name: string;
  /** The name of a target group is this and its port. Names are limited to 32 characters. */
  readonly #groupPrefix: string;

  constructor(ports: NlbPorts, clusterId: string, name: string) {
    this.#ports = ports;
    this.#sdk = ports.sdk;
    this.#clusterId = clusterId;
    this.#name = `${partName(clusterId)}-${name}`;
    this.#groupPrefix = `${partName(clusterId)}-${hash('sha256', name).slice(0, 8)}-`;
  }

  async read(): Promise<NlbState> {
    const balancer = await this.#balancer();
    const command = new this.#sdk.DescribeListenersCommand({ LoadBalancerArn: balancer?.LoadBalancerArn });
    const { Listeners = [] } = balancer === undefined ? {} : await this.#describe<Elb.DescribeListenersOutput>(command);
    return { balancer, listeners: Listeners, groups: await this.#groups() };
  }

  /** Creates what is missing, then removes the ports that are no longer wanted, and waits until it is active. */
  async put(state: NlbState, settings: BalancerSettings, placement: NlbPlacement): Promise<void> {
    const LoadBalancerArn = state.balancer?.LoadBalancerArn ?? (await this.#create(placement));
    // Otherwise a zone whose last member is drained would drop its share of the traffic until DNS has caught up.
    const Attributes = [{ Key: 'load_balancing.cross_zone.enabled', Value: 'true' }];
    await this.#change(new this.#sdk.ModifyLoadBalancerAttributesCommand({ LoadBalancerArn, Attributes }));
    for (const Port of settings.ports) {
      const found = state.groups.find(({ port }) => port === Port);
      const TargetGroupArn = await this.#putGroup(found?.arn, Port, settings, placement.vpc);
      await this.#register(TargetGroupArn, missingFrom(state, found ?? { targets: new Map() }));
      if (state.listeners.some((listener) => listener.Port === Port)) continue;
      const DefaultActions = [{ Type: 'forward' as const, TargetGroupArn }];
      await this.#change(
        new this.#sdk.CreateListenerCommand({ LoadBalancerArn, Protocol: 'TCP', Port, DefaultActions }),
      );
    }
    await this.#removePorts(state, settings.ports);
    await this.#awaitActive();
  }

  /** Adds subnets to those that the balancer has. It sends no traffic to a zone without one. */
  async addSubnets({ balancer }: NlbState, subnets: readonly string[]): Promise<void> {
    if (subnets.length === 0) return;
    const Subnets = [...(balancer?.AvailabilityZones ?? []).flatMap(({ SubnetId }) => SubnetId ?? []), ...subnets];
    await this.#change(new this.#sdk.SetSubnetsCommand({ LoadBalancerArn: balancer?.LoadBalancerArn, Subnets }));
  }

  async register({ groups }: NlbState, instances: readonly string[]): Promise<void> {
    for (const { arn } of groups) await this.#register(arn, instances);
  }

  /** Waits until the instances have drained, or for as long as that can take. */
  async deregister(instances: readonly string[]): Promise<void> {
    for (const { arn, targets } of await this.#groups()) {
      const Targets = instances.filter((id) => targets.has(id)).map((Id) => ({ Id }));
      if (Targets.length > 0)
        await this.#change(new this.#sdk.DeregisterTargetsCommand({ TargetGroupArn: arn, Targets }));
    }
    const isDrained = async (): Promise<true | null> =>
      (await this.#groups()).every(({ targets }) =>
        instances.every((id) => (targets.get(id) ?? 'unused') === 'unused'),
      ) || null;
    await lookFor(isDrained, { forMs: DEREGISTRATION_MS, pace: this.#ports.pace }, this.#ports.signal);
  }

  async remove(): Promise<void> {
    const state = await this.read();
    await this.#removePorts(state, []);
    const LoadBalancerArn = state.balancer?.LoadBalancerArn;
    if (LoadBalancerArn !== undefined) await this.#change(new this.#sdk.DeleteLoadBalancerCommand({ LoadBalancerArn }));
  }

  async #removePorts({ listeners, groups }: NlbState, kept: readonly number[]): Promise<void> {
    const { api, signal } = this.#ports;
    for (const { ListenerArn } of listeners.filter(({ Port = 0 }) => !kept.includes(Port)))
      await api.callUnless(['ListenerNotFoundException'], new this.#sdk.DeleteListenerCommand({ ListenerArn }), signal);
    for (const { arn } of groups.filter(({ port }) => !kept.includes(port)))
      await this.#change(new this.#sdk.DeleteTargetGroupCommand({ TargetGroupArn: arn }));
  }

  /** AWS answers a repeated request with the balancer that the first one created. */
  async #create({ securityGroup, subnets }: NlbPlacement): Promise<string | undefined> {
    const command = new this.#sdk.CreateLoadBalancerCommand({
      Name: this.#name,
      Type: 'network',
      Scheme: 'internet-facing',
      Subnets: [...subnets],
      SecurityGroups: [securityGroup],
      Tags: this.#tags(),
    });
    return (await this.#change<Elb.CreateLoadBalancerOutput>(command)).LoadBalancers?.[0]?.LoadBalancerArn;
  }

  async #putGroup(arn: string | undefined, Port: number, settings: BalancerSettings, VpcId: string): Promise<string> {
    const { port, path } = settings.health;
    const protocol =
      path === null
        ? { HealthCheckProtocol: 'TCP' as const }
        : { HealthCheckProtocol: 'HTTP' as const, HealthCheckPath: path };
    const check = { ...CHECK, ...protocol, HealthCheckPort: String(port) };
    const group = {
      Name: `${this.#groupPrefix}${Port}`,
      Protocol: 'TCP',
      Port,
      VpcId,
      TargetType: 'instance',
    } as const;
    const { TargetGroups } = await this.#change<Elb.CreateTargetGroupOutput>(
      arn === undefined
        ? new this.#sdk.CreateTargetGroupCommand({ ...group, ...check, Tags: this.#tags() })
        : new this.#sdk.ModifyTargetGroupCommand({ TargetGroupArn: arn, ...check }),
    );
    const TargetGroupArn = arn ?? TargetGroups?.[0]?.TargetGroupArn ?? '';
    const Attributes = [
      { Key: 'deregistration_delay.timeout_seconds', Value: String(CONNECTION_DRAIN_S) },
      { Key: 'deregistration_delay.connection_termination.enabled', Value: 'true' },
      { Key: PROXY_PROTOCOL, Value: String(settings.proxyProtocol) },
    ];
    await this.#change(new this.#sdk.ModifyTargetGroupAttributesCommand({ TargetGroupArn, Attributes }));
    return TargetGroupArn;
  }

  async #register(TargetGroupArn: string, instances: readonly string[]): Promise<void> {
    const Targets = instances.map((Id) => ({ Id }));
    if (Targets.length > 0) await this.#change(new this.#sdk.RegisterTargetsCommand({ TargetGroupArn, Targets }));
  }

  async #awaitActive(): Promise<void> {
    const { api, pace, signal } = this.#ports;
    const subject = `load balancer ${this.#name} in ${api.name}`;
    const poll = async (): Promise<true | null> => {
      const balancer = await this.#balancer();
      if (balancer?.State?.Code === 'failed')
        throw new BeltError('driver', `AWS failed to create ${subject}: ${balancer.State.Reason?.slice(0, 300)}`, {
          hint: 'Delete the load balancer in the EC2 console, and rerun the command.',
        });
      return isActive(balancer) || null;
    };
    if ((await lookFor(poll, { forMs: PROVISIONING_MS, pace }, signal)) === null)
      throw new BeltError('timeout', `Timed out waiting for ${subject}`, { hint: { rerun: true } });
  }

  async #balancer(): Promise<Elb.LoadBalancer | undefined> {
    try {
      const command = new this.#sdk.DescribeLoadBalancersCommand({ Names: [this.#name] });
      return (await this.#describe<Elb.DescribeLoadBalancersOutput>(command)).LoadBalancers?.[0];
    } catch (error) {
      if (isBeltError(error) && error.reason === 'LoadBalancerNotFoundException') return undefined;
      throw error;
    }
  }

  /** Found by name, because a target group without a listener belongs to no balancer. */
  async #groups(): Promise<TargetGroup[]> {
    const groups: TargetGroup[] = [];
    let Marker: string | undefined;
    for (let page = 0; page === 0 || (Marker && page < PAGES_MAX); page += 1) {
      const command = new this.#sdk.DescribeTargetGroupsCommand({ Marker });
      const { TargetGroups = [], NextMarker } = await this.#describe<Elb.DescribeTargetGroupsOutput>(command);
      for (const group of TargetGroups)
        if (group.TargetGroupName?.startsWith(this.#groupPrefix) === true) groups.push(await this.#readGroup(group));
      Marker = NextMarker;
    }
    return groups;
  }

  async #readGroup(group: Elb.TargetGroup): Promise<TargetGroup> {
    const { TargetGroupArn = '', Port = 0, HealthCheckProtocol, HealthCheckPort, HealthCheckPath = '/' } = group;
    const [{ Attributes = [] }, { TargetHealthDescriptions: targets = [] }] = await Promise.all([
      this.#describe<Elb.DescribeTargetGroupAttributesOutput>(
        new this.#sdk.DescribeTargetGroupAttributesCommand({ TargetGroupArn }),
      ),
      this.#describe<Elb.DescribeTargetHealthOutput>(new this.#sdk.DescribeTargetHealthCommand({ TargetGroupArn })),
    ]);
    return {
      arn: TargetGroupArn,
      port: Port,
      health: { port: Number(HealthCheckPort) || Port, path: HealthCheckProtocol === 'TCP' ? null : HealthCheckPath },
      proxyProtocol: Attributes.some(({ Key, Value }) => Key === PROXY_PROTOCOL && Value === 'true'),
      targets: new Map(targets.map(({ Target, TargetHealth }) => [Target?.Id ?? '', TargetHealth?.State ?? 'unused'])),
    };
  }

  #tags(): Elb.Tag[] {
    return ownTags(this.#clusterId).map(({ Key, Value }) => ({ Key, Value }));
  }

  #describe<Output>(command: object): Promise<Output> {
    return this.#ports.api.call<Output>('describe', command, this.#ports.signal);
  }

  #change<Output>(command: object): Promise<Output> {
    return this.#ports.api.call<Output>('mutate', command, this.#ports.signal);
  }
}
