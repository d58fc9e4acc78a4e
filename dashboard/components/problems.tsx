/** A list of problems, each with its commands. */
import type { VNode } from 'preact';

import { counted } from '../format.ts';
import type { Problem } from '../model.ts';
import { linkTo } from '../route.ts';
import { useViewState } from '../view-state.ts';
import { Badge, Card, Command } from './basics.tsx';

/** More problems would push the rest of the overview off the screen. */
const FIRST = 5;

export function Problems({ problems }: { problems: readonly Problem[] }): VNode | null {
  const [showsAll, setShowsAll] = useViewState('all problems', false);
  if (problems.length === 0) return null;
  const isCalm = problems.every(({ severity }) => severity === 'notice');
  return (
    <Card title={isCalm ? 'Notices' : 'Problems'} source="managers" class="flush">
      <ul class="problems">
        {problems.slice(0, showsAll ? undefined : FIRST).map(({ id, severity, title, detail, commands, subject }) => (
          <li key={id}>
            <Badge tone={severity}>{severity}</Badge>
            <div>
              <b>{subject === null ? title : <a href={linkTo(subject)}>{title}</a>}</b>
              {detail && <p>{detail}</p>}
            </div>
            <div class="commands">
              {commands.map((line) => (
                <Command key={line} line={line} />
              ))}
            </div>
          </li>
        ))}
      </ul>
      {problems.length > FIRST && (
        <footer class="pager">
          <button type="button" onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? 'Show fewer' : `Show ${counted(problems.length - FIRST, 'more problem')}`}
          </button>
        </footer>
      )}
    </Card>
  );
}
