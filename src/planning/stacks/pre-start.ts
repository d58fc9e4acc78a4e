/** Turns each `pre_start` step into a service that its own service waits for, as it would for any migration. Pure. */
import { SCHEDULE_LABEL } from '../docker/jobs.ts';
import { type ComposeProject, type ComposeService, type Findings, imageOf, pick } from './compose.ts';

/** What a step shares with its service. Volumes and placement follow later, because they depend on the cluster. */
const INHERITED =
  'cap_add cap_drop configs secrets dns dns_opt dns_search extra_hosts group_add network_mode platform security_opt tmpfs volumes working_dir'.split(
    ' ',
  );

/** `owners` has the service of each step. */
export function expandPreStart(
  project: ComposeProject,
  { refusals, warnings }: Findings,
): { readonly project: ComposeProject; readonly owners: ReadonlyMap<string, string> } {
  const services = { ...project.services };
  const owners = new Map<string, string>();
  for (const [owner, service] of Object.entries(project.services)) {
    if (service.pre_start.length === 0 || (service.deploy.replicas ?? service['scale']) === 0) continue;
    if (SCHEDULE_LABEL in { ...service.labels, ...service.deploy.labels })
      warnings.push(`Service ${owner}: pre_start runs when the service is deployed, not before each scheduled run`);
    const ownImage = imageOf(project, owner);
    let needs = service.depends_on;
    for (const [at, step] of service.pre_start.entries()) {
      const name = `${owner}-pre-start-${at + 1}`;
      if (Object.hasOwn(services, name))
        refusals.push(`Service ${name} has the name that belt gives to a pre_start step of ${owner}. Rename it.`);
      const image = step.image ?? ownImage;
      services[name] = {
        ...(pick(service, [...INHERITED, ...(image === ownImage ? ['user'] : [])]) as ComposeService),
        ...pick(step, ['command', 'user', 'working_dir']),
        image,
        environment: { ...service.environment, ...step.environment },
        networks: Object.fromEntries(Object.keys(service.networks).map((key) => [key, null])),
        deploy: { labels: {}, placement: { constraints: service.deploy.placement?.constraints ?? [] } },
        depends_on: needs,
        labels: {},
        ports: [],
        pre_start: [],
      };
      owners.set(name, owner);
      needs = { ...service.depends_on, [name]: { condition: 'service_completed_successfully' } };
    }
    services[owner] = { ...service, depends_on: needs };
  }
  return { project: { ...project, services }, owners };
}
