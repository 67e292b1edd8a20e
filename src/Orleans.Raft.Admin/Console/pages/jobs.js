import { h } from '../dom.js';
import { get } from '../api.js';
import { card, empty, heading } from '../parts.js';
import { jobTable } from '../tables.js';

export default {
  order: 40,
  path: 'jobs',
  title: 'Jobs',
  icon: 'M10 6h10M10 12h10M10 18h10M3.5 6l1.2 1.2L7 4.8M3.5 12l1.2 1.2L7 10.8M4.5 18h1',
  load: () => get('jobs'),
  render: ({ jobs, silent }, view) => [
    heading('Jobs', 'Long operations that were started here, with orleans-raft, or through the API.'),
    card(null, jobs.length > 0 ? jobTable(view, jobs) : empty('The silos that answer know of no job. A silo forgets its jobs when it stops.')),
    silent?.length > 0 && h('p.notice.warn', `The jobs of ${silent.join(', ')} are not known.`),
  ],
};
