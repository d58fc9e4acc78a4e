/** The machines that an operator has stopped with belt, as all operators and the controller share them. */
import { StopEntry } from '../../state/stop-entry.ts';
import { PagedRecord } from './paged-record.ts';

export const stopsRecord = new PagedRecord<StopEntry>('stops', StopEntry, ({ name }) => name);
