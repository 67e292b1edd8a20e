import { h } from '../dom.js';
import { get } from '../api.js';
import { chart } from '../chart.js';
import { bytes, clock, count, number } from '../format.js';
import { card, href, icon, tone, withCommands } from '../parts.js';
import { diskUse, recentJobs, siloTable } from '../tables.js';

const verdicts = {
  healthy: ['The cluster is healthy', 'm6 12.5 4 4 8-9'],
  degraded: ['The cluster is degraded', 'M12 6v7m0 4.5v.1'],
  unavailable: ['The cluster is unavailable in part or in whole', 'm7 7 10 10m0-10L7 17'],
};

const charts = [
  {
    title: 'Requests', unit: 'per second', format: number, series: [
      { name: 'Writes', tone: 'accent', value: point => point.writesPerSecond },
      { name: 'Reads', tone: 'second', value: point => point.readsPerSecond },
      { name: 'Failed', tone: 'bad', value: point => point.failuresPerSecond },
    ],
  },
  {
    title: 'Latency', unit: 'milliseconds', format: number, series: [
      { name: 'Write p50', tone: 'accent', value: point => point.writeP50 },
      { name: 'Write p99', tone: 'warn', value: point => point.writeP99 },
      { name: 'Read p99', tone: 'second', value: point => point.readP99 },
    ],
  },
  {
    title: 'Groups at risk', unit: 'groups', format: number, isWhole: true, series: [
      { name: 'Under-replicated', tone: 'warn', value: point => point.underReplicated },
      { name: 'Unavailable', tone: 'bad', value: point => point.unavailable },
    ],
  },
  { title: 'Data on disk', unit: 'all silos', format: bytes, isBinary: true, series: [{ name: 'Log and state', tone: 'accent', value: point => point.dataBytes }] },
];

// The history gains a point only every ten seconds.
let history;
let historyRead = -Infinity;

async function load() {
  const isDue = performance.now() - historyRead > 8000;
  const [jobs, fresh] = await Promise.all([get('jobs'), isDue ? get('history') : history]);
  [history, historyRead] = [fresh, isDue ? performance.now() : historyRead];
  return { jobs, history };
}

// A figure is coloured only while it is not zero, so that colour always means something.
const figure = (value, label, kind, link) => h(`a.figure.${value ? kind : 'zero'}`, { href: link }, h('b', number(value)), label);

function verdict({ verdict: word, summary, problems }) {
  return h(`section.verdict.${tone(word)}`, { id: 'verdict' },
    h('span.sign', icon(verdicts[word][1])),
    h('div',
      h('h1', verdicts[word][0]),
      problems.length === 0 ? h('p', summary) : h('ul', problems.slice(0, 8).map(problem => h('li', h('b', problem.message), ' ', withCommands(problem.remedy)))),
      problems.length > 8 && h('p', `${count(problems.length - 8, 'more problem')} can be seen with `, h('code', 'orleans-raft status'))));
}

function summary({ silos, groups, disk }) {
  const inState = (...states) => silos.filter(silo => states.includes(silo.state)).length;
  return h('div.summary',
    card('Silos', h('div.figures',
      figure(inState('live'), 'Live', 'good', href('silos')),
      figure(inState('suspect', 'joining', 'stopping'), 'Suspect', 'warn', href('silos')),
      figure(inState('dead'), 'Dead', 'bad', href('silos')))),
    card('Groups', h('div.figures',
      figure(groups.total, 'Total', 'strong', href('groups')),
      figure(groups.underReplicated, 'Under-replicated', 'warn', href('groups', { health: 'under-replicated' })),
      figure(groups.unavailable, 'Unavailable', 'bad', href('groups', { health: 'unavailable' })))),
    card('Disk', disk ? [
      h('div.figures',
        h('span.figure.strong', h('b', bytes(disk.dataBytes)), 'Data'),
        h('span.figure.strong', h('b', bytes(disk.freeBytes)), 'Free')),
      diskUse(disk, '% of the volumes used'),
    ] : h('p.empty', 'No silo reports a data directory.')));
}

export default {
  order: 0,
  path: '',
  title: 'Overview',
  icon: 'M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z',
  load,
  render: (data, view) => [
    verdict(view.status),
    summary(view.status),
    recentJobs(view, data.jobs),
    card(null, siloTable(view.status)),
    h('h2.between', 'The last hour', data.history.points.length < 350 && data.history.points.length > 0 && h('span.soft.after', `recorded since ${clock(data.history.points[0].time, false)}`)),
    h('div.charts', charts.map(one => chart(view, data.history, one))),
  ],
};
