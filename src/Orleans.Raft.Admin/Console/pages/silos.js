import { h } from '../dom.js';
import { get, post, siloRoute } from '../api.js';
import { bytes, count, date, number } from '../format.js';
import { lastHour, loadHistory, siloCharts } from '../history.js';
import { action, badge, card, confirm, confirmPlan, empty, facts, heading, href, siloLink, table } from '../parts.js';
import { diskUse, recentJobs, roles, siloState, siloTable } from '../tables.js';

async function load({ parameters: { name } }) {
  // The list of silos must also appear while the membership table does not answer.
  const details = name ? get(`${siloRoute(name)}/checks`) : get('voters').catch(error => ({ problem: error.status === 503 ? 'The voters are not known, because the membership table does not answer.' : error.message }));
  const [jobs, more, history, { links }] = await Promise.all([get('jobs'), details, name && loadHistory(name), get('links')]);
  return { jobs, history, links, ...more };
}

const successorFields = choices => [
  { name: 'successor', label: 'Silo that takes the vote', choices },
  { name: 'address', label: 'Its address for clustering, unless the other voters list it', placeholder: 'host:port' },
];

const nonVoters = view => view.status.silos.filter(silo => silo.state === 'live' && !silo.isVoter).map(silo => silo.name);

const noDrainNeeded = 'A restart or short maintenance needs no drain: stop the silo, and start it again with its data directory.';

export const add = (view, silo) => confirmPlan(view, silo.isHolder ? `Give ${silo.name} its share?` : `Add ${silo.name}?`, `${siloRoute(silo.name)}/addition`, ({ effect }) => ({
  text: effect,
  verb: silo.isHolder ? 'Rebalance' : 'Add',
  run: () => post(`${siloRoute(silo.name)}/add`),
}));

export const drain = (view, { name }) => confirmPlan(view, `Drain ${name}?`, siloRoute(name), ({ drainEffect, drainLoss, isDrainRefused }) => ({
  refusal: isDrainRefused && drainEffect,
  text: [drainEffect, noDrainNeeded],
  phrase: drainLoss > 0 ? `lose ${drainLoss} ${drainLoss > 1 ? 'copies' : 'copy'}` : name,
  verb: 'Drain',
  isDangerous: true,
  run: () => post(`${siloRoute(name)}/drain`, { acceptLoss: drainLoss }),
}));

export const remove = (view, silo) => confirmPlan(view, `Remove ${silo.name}?`, `${siloRoute(silo.name)}/removal`, ({ effect, successor }) => ({
  text: [effect, 'When the job has succeeded, you can shut the silo down for good.'],
  phrase: silo.name,
  verb: 'Remove',
  isDangerous: true,
  run: () => post(`${siloRoute(silo.name)}/remove`, successor ? { successor } : {}),
}));

const replaceVoter = (view, voter) => confirm(view, {
  title: `Replace the voter ${voter.name}?`,
  text: `The chosen silo gets a new copy of the membership table, and the old copy on ${voter.name} stops voting. Choose ${voter.name} itself only if it has lost its directory.`,
  fields: successorFields([...nonVoters(view), voter.name]),
  verb: 'Replace',
  isDangerous: true,
  run: values => post(`voters/${encodeURIComponent(voter.name)}/replace`, values),
});

function voterState(view, voter) {
  const silo = view.status.silos.find(one => one.name.toLowerCase() === voter.name.toLowerCase());
  return silo ? siloState(silo, view.status) : badge('dead');
}

const linkState = link => !link ? '–'
  : link.error ? h('span.badge.bad', { title: link.error }, link.reachedBy ? 'Cut' : 'No answer')
  : link.slowRoundTripMs ? h('span.badge.bad', `Often ${link.slowRoundTripMs.toFixed(0)} ms`)
  : `${link.roundTripMs.toFixed(1)} ms`;

const linkTable = links => table(links, link => `${link.from} ${link.to}`, [
  { title: 'From', cell: link => siloLink(link.from) },
  { title: 'To', cell: link => siloLink(link.to) },
  { title: 'Round trip', cell: linkState, isNumber: true },
  { title: 'Last error', cell: link => link.error ? h('div.wrap', h('p.soft', link.error)) : '–', isMinor: true },
]);

// A matrix of many silos would not fit. The page of each silo has all its links.
const mostInMatrix = 10;

function linkCard(links) {
  const names = [...new Set(links.flatMap(link => [link.from, link.to]))].sort();
  const broken = links.filter(link => link.error || link.slowRoundTripMs);
  return names.length > mostInMatrix
    ? broken.length > 0 && card('Links that are slow or do not work', linkTable(broken))
    : names.length > 0 && card('Round trips between silos', table(names, name => name, [
      { title: 'From', cell: name => h('b', siloLink(name)) },
      ...names.map(to => ({ title: `To ${to}`, cell: from => linkState(links.find(link => link.from === from && link.to === to)), isNumber: true })),
    ]));
}

const renderList = ({ jobs, links, voters, spares, problem }, view) => [
  heading('Silos', 'Holders store replicas, workers only run grains, and voters store the membership table.'),
  recentJobs(view, jobs),
  card(null, siloTable(view.status)),
  card('Voters', voters?.length ? table(voters, voter => voter.replica, [
    { title: 'Voter', cell: voter => h('b', siloLink(voter.name)) },
    { title: 'State', cell: voter => voterState(view, voter) },
    { title: 'Address', cell: voter => voter.address },
    { title: 'Data directory id', cell: voter => h('code', voter.store), isMinor: true },
    view.access.canChange && { title: 'Actions', cell: voter => action(view, `Replace ${voter.name}…`, () => replaceVoter(view, voter)) },
  ]) : empty(problem ?? 'There are no voters, because this cluster does not use UseRaftClustering.')),
  spares?.length > 0 && card('Spares', table(spares, spare => spare.name, [
    { title: 'Spare', cell: spare => h('b', spare.name) },
    { title: 'Address', cell: spare => spare.address },
    { title: 'Can take a vote', cell: spare => h(`span.badge.${spare.isRunning ? 'good' : 'warn'}`, spare.isRunning ? 'Yes' : 'No, it is down') },
  ])),
  linkCard(links),
];

function renderOne({ jobs, history, links, canStop, canRemove }, view, silo) {
  const own = links.filter(link => link.from === silo.name);
  const check = ({ isSafe, description }) => [h(`span.badge.${isSafe ? 'good' : 'warn'}`, isSafe ? 'Yes' : 'No'), h('p.soft', description)];
  return [
    heading(silo.name, silo.address,
      silo.state === 'live' && action(view, silo.isHolder ? `Give ${silo.name} its share…` : `Add ${silo.name} as a holder…`, () => add(view, silo)),
      (silo.isHolder || silo.replicas > 0) && action(view, `Drain ${silo.name}…`, () => drain(view, silo), 'risky'),
      action(view, `Remove ${silo.name}…`, () => remove(view, silo), 'risky')),
    recentJobs(view, jobs),
    card(null, facts(
      ['State', badge(silo.state)],
      silo.downSince && ['Down since', date(silo.downSince)],
      silo.replacementAt && ['Replacement begins', date(silo.replacementAt)],
      ['Roles', roles(silo)],
      ['Zone', silo.zone ?? '–'],
      ['Replicas', h('a', { href: href('groups', { silo: silo.name }) }, count(silo.replicas, 'replica'))],
      ['Leads', number(silo.leads)],
      ['Data', bytes(silo.disk?.dataBytes)],
      ['Volume used', silo.disk ? diskUse(silo.disk) : '–'],
      ['Started', date(silo.started)],
      ['Version', silo.version ?? '–'],
      silo.waits && ['Waits for', silo.waits])),
    h('div', silo.replacement && card('Its replicas', h('p.padded', silo.replacement))),
    card('Safety', h('div.wide', facts(['Can it be stopped now?', [check(canStop), silo.replicas > 0 && h('p.soft', noDrainNeeded)]], ['Can it be shut down for good?', check(canRemove)]))),
    h('div', own.length > 0 && card('Its links', linkTable(own))),
    lastHour(view, history, siloCharts),
  ];
}

export default {
  order: 10,
  path: 'silos',
  title: 'Silos',
  icon: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01',
  load,
  render(data, view) {
    const silo = view.status.silos.find(one => one.name === view.parameters.name);
    return silo ? renderOne(data, view, silo) : view.parameters.name ? empty('The cluster knows no such silo.') : renderList(data, view);
  },
};
