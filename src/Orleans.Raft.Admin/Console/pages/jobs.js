import { h } from '../dom.js';
import { get } from '../api.js';
import { number } from '../format.js';
import { card, empty, groupLink, heading, siloLink, table } from '../parts.js';
import { jobTable } from '../tables.js';

function workCard({ silos }) {
  const rows = silos.flatMap(silo => (silo.work ?? []).map(work => ({ ...work, silo: silo.name })))
    .sort((left, right) => left.name.localeCompare(right.name));
  const unknown = silos.filter(silo => !silo.work).map(silo => silo.name);
  const state = ({ failing, busy }) => failing.length > 0 ? [h('span.badge.bad', 'Failing'), ' in ', failing.slice(0, 3).map(id => [groupLink(id), ' ']), failing.length > 3 && `and ${failing.length - 3} more`]
    : busy > 0 ? h('span.badge.busy', `Busy in ${number(busy)}`) : 'No backlog';
  return card('Background work', [
    rows.length > 0 && table(rows, row => `${row.name} ${row.silo}`, [
      { title: 'Kind', cell: row => h('b', row.name) },
      { title: 'Silo', cell: row => siloLink(row.silo) },
      { title: 'Groups', cell: row => number(row.groups), isNumber: true },
      { title: 'State', cell: state },
    ]),
    unknown.length > 0 ? empty(`The background work of ${unknown.join(', ')} is not known.`) : rows.length === 0 && empty('No silo has background work.'),
  ]);
}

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
    workCard(view.status),
  ],
};
