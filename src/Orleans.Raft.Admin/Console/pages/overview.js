import { h } from '../dom.js';
import { get, post } from '../api.js';
import { bytes, count, date, number } from '../format.js';
import { clusterCharts, lastHour, loadHistory } from '../history.js';
import { action, card, confirm, href, icon, tone, withCommands } from '../parts.js';
import { remedyButtons } from '../remedies.js';
import { resumeButton } from './autopilot.js';
import { diskUse, recentJobs, siloTable } from '../tables.js';

const verdicts = {
  healthy: ['The cluster is healthy', 'm6 12.5 4 4 8-9'],
  degraded: ['The cluster is degraded', 'M12 6v7m0 4.5v.1'],
  unavailable: ['The cluster is unavailable in part or in whole', 'm7 7 10 10m0-10L7 17'],
};

async function load() {
  const [jobs, history] = await Promise.all([get('jobs'), loadHistory()]);
  return { jobs, history };
}

// A figure is coloured only while it is not zero, so that colour always means something.
const figure = (value, label, kind, link) => h(`a.figure.${value ? kind : 'zero'}`, { href: link }, h('b', number(value)), label);

function verdict(view) {
  const { verdict: word, summary, problems, headline } = view.status;
  const list = [
    h('ul', problems.slice(0, 8).map((problem, place, shown) => h('li', h('b', problem.message),
      // Problems with the same remedy show it once, after the last of them.
      !shown.slice(place + 1).some(later => later.remedy === problem.remedy) && [' ', withCommands(problem.remedy), remedyButtons(view, problem)]))),
    problems.length > 8 && h('p', `${count(problems.length - 8, 'more problem')} can be seen with `, h('code', 'orleans-raft status')),
  ];
  return h(`section.verdict.${tone(word)}`, { id: 'verdict' },
    h('span.sign', icon(verdicts[word][1])),
    h('div',
      h('h1', verdicts[word][0]),
      problems.length === 0 ? h('p', summary) : !headline ? list : [
        h('p', h('b', headline.effect)),
        h('p', headline.step),
        h('details', h('summary', `${count(problems.length, 'finding')}, and what to do if a silo is gone for good`), list),
      ]));
}

const upgrade = view => view.status.upgrade && card('Upgrade', h('p.padded', withCommands(view.status.upgrade.message)),
  view.status.upgrade.canFinish && action(view, 'Finish…', () => confirm(view, {
    title: 'Finish the upgrade?',
    text: 'Afterwards, no silo can go back to an earlier release of Orleans.Raft.',
    verb: 'Finish',
    isDangerous: true,
    run: () => post('upgrade/finish'),
  }), 'risky'));

const ports = view => view.status.ports?.isOpen && card('Open ports', h('p.padded', withCommands(view.status.ports.message)),
  view.status.ports.canClose && action(view, 'Close…', () => confirm(view, {
    title: 'Close the ports?',
    text: `Clients without protection are disconnected for good. Seen since the silos started: ${
      view.status.ports.weakClients.map(client => client.address).join(', ') || 'none'}.`,
    verb: 'Close',
    isDangerous: true,
    run: () => post('ports/close'),
  }), 'risky'));

const activations = view => view.status.activations && card('Single activation', h('p.padded', view.status.activations));

const singleCopies = ({ singleCopy }) => singleCopy > 0 && h('p.notice.warn',
  `${count(singleCopy, 'group')} ${singleCopy > 1 ? 'have' : 'has'} a single copy. If its silo loses the disk, only a backup has that data.`);

const pause = view => view.status.autopilotPausedUntil && card('The autopilot is paused',
  h('p.padded', `It repairs and moves nothing until ${date(view.status.autopilotPausedUntil)}.`), resumeButton(view));

function summary({ silos, groups, disk, isStarting }) {
  if (isStarting) {
    return card(null, h('p.empty', 'The silos and the groups are not known while this silo starts.'));
  }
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
    card(silos.every(silo => silo.disk || !silo.replicas) ? 'Disk' : 'Disks of the silos that answer', disk ? [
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
    verdict(view),
    h('div', singleCopies(view.status.groups)),
    h('div', ports(view)),
    h('div', upgrade(view)),
    h('div', activations(view)),
    h('div', pause(view)),
    summary(view.status),
    recentJobs(view, data.jobs),
    !view.status.isStarting && card(null, siloTable(view.status)),
    lastHour(view, data.history, clusterCharts),
  ],
};
