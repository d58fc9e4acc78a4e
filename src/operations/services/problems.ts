/** The problems of services and of scheduled jobs. */
import { cmd, type Command } from '../../hint.ts';
import { shellLine, type Problem, warning } from '../../planning/problems/problem.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import { readOutageCauses } from '../engines/problems.ts';
import { readServices } from '../engines/read-diagnosis.ts';
import { isBeltError } from '../../errors.ts';
import { readUnavailableData } from '../volumes/problems.ts';
import { describeService, isOutage } from '../../planning/tasks/service-health.ts';
import { isCronjob, SCHEDULE_LABEL, scheduleStateOf } from '../../planning/docker/jobs.ts';
import type { ApiSpec } from '../../planning/docker/objects.ts';
import { quoteText } from '../../swarm/client/agent-errors.ts';
import { uncheckedLoops } from '../../swarm/services/read-health.ts';

const serviceCheck: ProblemCheck = {
  scopes: ['service'],
  async run({ read }) {
    const services = (await read(readServices)) ?? [];
    if (isBeltError(services)) return { problems: [], unknown: ['service'] };
    // The data check reports its own failure.
    const data = await read(readUnavailableData).catch(() => null);
    const causes = await read(readOutageCauses);

    const problems = services.flatMap(({ name, unhealthy }): Problem | [] => {
      if (unhealthy === null) return [];

      // The repair of an engine keeps the newest data, so the service must not suggest a backup instead.
      const hasEngineFault = causes.get(name)?.startsWith('engine/') === true;
      const own = hasEngineFault ? [] : (data ?? []).filter((one) => one.services.includes(name));
      const repairs = own.map(({ next }) => shellLine(next));
      if (unhealthy.isStuck) repairs.push(cmd`belt service restart ${name}`);
      return {
        id: `service/${name}`,
        severity: isOutage(unhealthy) ? 'critical' : 'warning',
        subject: { kind: 'service', name },
        message: `Service ${describeService(unhealthy)}`,
        cause: causes.get(name),
        commands: [...repairs, cmd`belt docker service ps --no-trunc ${name}`],
      };
    });
    return { problems, unchecked: uncheckedLoops(services) };
  },
};

async function jobProblem(spec: ApiSpec): Promise<Problem | null> {
  const { Name: name } = spec;
  const about = (message: string, command: Command): Problem =>
    warning(`job/${name}`, `Scheduled job ${name} ${message}`, command, { kind: 'service', name });

  const schedule = (await import('../stacks/job-schedule.ts')).parseSchedule(spec.Labels[SCHEDULE_LABEL] ?? '');
  const inspect = cmd`belt docker service inspect ${name}`;
  if (typeof schedule === 'string') return about(`has an invalid ${SCHEDULE_LABEL}: ${schedule}`, inspect);
  if (spec.Mode.ReplicatedJob === undefined) return about('must be a replicated job', inspect);

  const error = scheduleStateOf(spec)?.last?.error;
  return error == null ? null : about(`failed: ${quoteText(error)}`, cmd`belt service logs ${name}`);
}

const jobCheck: ProblemCheck = {
  scopes: ['job'],
  async run({ read }) {
    const services = (await read(readServices)) ?? [];
    if (isBeltError(services)) return { problems: [], unknown: ['job'] };
    const jobs = services
      .map(({ service }) => service.Spec)
      .filter(({ Labels }) => SCHEDULE_LABEL in Labels && !isCronjob(Labels));

    const problems: Problem[] = [];
    for (const job of jobs) {
      const problem = await jobProblem(job);
      if (problem !== null) problems.push(problem);
    }
    // A job that was recreated is not known to work until it has run.
    const untried = jobs.filter((job) => scheduleStateOf(job)?.last === undefined);
    return { problems, unknown: untried.map(({ Name }) => `job/${Name}`) };
  },
};

export const SERVICE_CHECKS: readonly ProblemCheck[] = [serviceCheck, jobCheck];
