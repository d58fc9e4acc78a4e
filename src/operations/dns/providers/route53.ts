/** Amazon Route 53. The SDK retries `Throttling` and `PriorRequestNotComplete`. */
import {
  type Change,
  ChangeResourceRecordSetsCommand,
  GetChangeCommand,
  ListHostedZonesByNameCommand,
  ListResourceRecordSetsCommand,
  type ListResourceRecordSetsRequest,
  type ResourceRecordSet,
  Route53Client,
  type RRType,
} from '@aws-sdk/client-route-53';
import {
  zoneFileValues,
  plainName,
  groupRecords,
  dnsFailure,
  type ZoneRecord,
  type ZoneOptions,
  type DnsZone,
  DNS_PAGES_MAX,
  DNS_CHANGE,
} from './zone.ts';
import type { RecordSet } from '../../../planning/domains/dns-records.ts';
import { pollUntil } from '../../../concurrency/poll.ts';
import { httpAgents } from '../../../http/proxy.ts';
import { quoteMachine } from '../../../swarm/client/agent-errors.ts';
import { silenceAwsWarning } from '../../../http/aws-warning.ts';

/** Without a key, the SDK finds the manager's instance role. */
function connect({ env }: ZoneOptions): Route53Client {
  const {
    BELT_DNS_ENDPOINT: endpoint,
    BELT_DNS_ACCESS_KEY_ID: accessKeyId,
    BELT_DNS_SESSION_TOKEN: sessionToken,
  } = env;
  const secretAccessKey = env['BELT_DNS_SECRET_ACCESS_KEY'] ?? '';
  const agents = httpAgents(endpoint ?? 'https://route53.amazonaws.com', process.env);
  silenceAwsWarning();
  return new Route53Client({
    region: 'us-east-1',
    maxAttempts: 6,
    // AWS_ENDPOINT_URL usually names a backup store.
    ignoreConfiguredEndpointUrls: true,
    requestHandler: {
      requestTimeout: 20_000,
      throwOnRequestTimeout: true,
      httpsAgent: agents.https,
      httpAgent: { keepAlive: false },
    },
    ...(endpoint && { endpoint }),
    ...(accessKeyId && { credentials: { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) } }),
  });
}

function recordsOf({ Name = '', Type = 'A', TTL, ResourceRecords = [], AliasTarget }: ResourceRecordSet): ZoneRecord[] {
  const values =
    AliasTarget === undefined ? ResourceRecords.map(({ Value = '' }) => Value) : [`alias ${AliasTarget.DNSName}`];
  return values.map((value) => ({ name: plainName(Name), type: Type, ttl: TTL ?? 0, value }));
}

export async function route53Zone(options: ZoneOptions): Promise<DnsZone> {
  const { zone, signal } = options;
  const client = connect(options);
  const abort = { abortSignal: signal };
  const fail = (error: Error): never => {
    throw dnsFailure(zone, quoteMachine('Route 53', error.message || error.name));
  };

  const { HostedZones = [] } = await client
    .send(new ListHostedZonesByNameCommand({ DNSName: zone }), abort)
    .catch(fail);
  const zones = HostedZones.filter(({ Name = '', Config }) => plainName(Name) === zone && !Config?.PrivateZone);
  if (zones.length !== 1) throw dnsFailure(zone, `the account has ${zones.length} public zones of that name`);
  const HostedZoneId = zones[0]?.Id;
  let listed: ResourceRecordSet[] = [];

  // One atomic batch deletes exactly what was listed, so it fails if someone else has changed the name since.
  const replace = async (set: RecordSet, added: readonly ResourceRecordSet[]): Promise<void> => {
    const current = listed.filter(({ Name = '', Type }) => plainName(Name) === set.name && Type === set.type);
    const Changes = [
      ...current.map((ResourceRecordSet): Change => ({ Action: 'DELETE', ResourceRecordSet })),
      ...added.map((ResourceRecordSet): Change => ({ Action: 'CREATE', ResourceRecordSet })),
    ];
    const { ChangeInfo } = await client
      .send(new ChangeResourceRecordSetsCommand({ HostedZoneId, ChangeBatch: { Changes } }), abort)
      .catch(fail);
    if (set.type !== 'A') return;

    const isInSync = async (): Promise<boolean> =>
      (await client.send(new GetChangeCommand({ Id: ChangeInfo?.Id }), abort).catch(fail)).ChangeInfo?.Status ===
      'INSYNC';
    if (!(await pollUntil(isInSync, Boolean, DNS_CHANGE, signal))) throw dnsFailure(zone, 'a change is still pending');
  };

  return {
    async list() {
      listed = [];
      let request: ListResourceRecordSetsRequest = { HostedZoneId };
      for (let count = 0; count < DNS_PAGES_MAX; count += 1) {
        const page = await client.send(new ListResourceRecordSetsCommand(request), abort).catch(fail);
        listed.push(...(page.ResourceRecordSets ?? []));
        if (page.IsTruncated === false) return groupRecords(listed.flatMap(recordsOf));
        if (page.NextRecordName === undefined) break;

        request = {
          HostedZoneId,
          StartRecordName: page.NextRecordName,
          StartRecordType: page.NextRecordType,
          StartRecordIdentifier: page.NextRecordIdentifier,
        };
      }
      throw dnsFailure(zone, 'the list of records is incomplete');
    },
    put(set) {
      const ResourceRecords = zoneFileValues(set).map((Value) => ({ Value }));
      return replace(set, [{ Name: `${set.name}.`, Type: set.type as RRType, TTL: set.ttl ?? 60, ResourceRecords }]);
    },
    remove: (set) => replace(set, []),
  };
}
