// The diagram beside a network. Each function returns it for the current time.

const $ = id => document.getElementById(id);
const PHONE = matchMedia('(max-width: 50rem), (max-height: 30rem)');
const SAFETY = { memory: 'only in memory', disk: 'on disk, not known to be committed', final: 'committed' };
const COLOURS = ['blue', 'orange', 'green', 'purple', 'red', 'faint'];
const colour = id => `var(--${COLOURS[(id - 1) % COLOURS.length]})`;

/** Creates an SVG element. Strings become text nodes, never markup. */
function draw(name, attributes, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...children);
  return element;
}

/** Creates an HTML element. */
function write(name, properties, ...children) {
  const element = Object.assign(document.createElement(name), properties);
  element.append(...children);
  return element;
}

const text = (x, y, words, style = '') => draw('text', { x, y, class: style }, words);
const line = (x1, y1, x2, y2, style) => draw('line', { x1, y1, x2, y2, class: style });
const canvas = (width, height, name, ...children) =>
  draw('svg', { viewBox: `0 0 ${width} ${height}`, role: 'img', 'aria-label': name }, ...children);
const diagramSize = () => PHONE.matches ? [390, 230] : [640, 320];

/** The logs side by side, aligned by index. */
function logs({ nodes }) {
  const looks = nodes.map(track => lookOf(track));
  const last = Math.max(5, ...looks.map(({ first = 1, cells }) => first + cells.length - 1));
  const indexes = Array.from({ length: Math.min(last, 8) }, (_, nth) => last - nth).reverse();
  const row = ({ role, first = 1, cells }, nth) => write('tr', {},
    write('th', { scope: 'row' }, `n${nth + 1} ${role === 'leader' || role === 'down' ? ROLES[role] : ''}`),
    ...indexes.map(index => cells[index - first]).map(cell =>
      cell ? write('td', { className: cell.safety, title: SAFETY[cell.safety] }, cell.text) : write('td', {})));
  const head = write('tr', {}, ...['Log index', ...indexes].map(name => write('th', { scope: 'col' }, name)));
  return write('table', {}, head, ...looks.map(row));
}

/** Moves sorted angles apart, so that their labels do not overlap. */
function spread(angles, gap) {
  const moved = [...angles];
  for (let round = 0; round < 30; round++) moved.forEach((angle, nth) => {
    const next = (nth + 1) % moved.length;
    const overlap = gap - (moved[next] + (next ? 0 : 2 * Math.PI) - angle);
    if (overlap > 0) { moved[nth] -= overlap / 2; moved[next] += overlap / 2; }
  });
  return moved;
}

/** The hash ring of the selected node, or of a running one if that has stopped. The arcs of its latest change are thick. */
function ring({ nodes, figure: { tokens, keys } }) {
  const isRunning = id => !['down', 'frozen'].includes(lookOf(nodes[id - 1]).role);
  const viewer = [chosen, ...all()].find(isRunning) ?? chosen;
  const track = nodes[viewer - 1], { members = [] } = lookOf(track);
  const earlier = track.looks.findLast(([at, look]) => at <= now * 1000 && `${look.members}` !== `${members}`);
  const before = earlier?.[1].members ?? members;
  const owner = (position, among) => {
    const live = tokens.filter(([, id]) => among.includes(id));
    return (live.find(([token]) => token >= position) ?? live[0])?.[1];
  };
  const hasMoved = position => owner(position, members) !== owner(position, before);
  const R = 112, angle = position => 2 * Math.PI * position / 2 ** 32;
  const point = (angle, radius) => [200 + radius * Math.sin(angle), 150 - radius * Math.cos(angle)];
  const arcs = tokens.map(([token], nth) => {
    const [from, to] = [angle(tokens.at(nth - 1)[0]) - (nth ? 0 : 2 * Math.PI), angle(token)];
    const d = `M${point(from, R)}A${R} ${R} 0 ${Number(to - from > Math.PI)} 1 ${point(to, R)}`;
    return draw('path', { d, class: `arc ${hasMoved(token) ? 'moved' : ''}`, stroke: colour(owner(token, members)) });
  });
  const live = tokens.filter(([, id]) => members.includes(id));
  const dots = live.map(([token, id]) => {
    const [cx, cy] = point(angle(token), R);
    return draw('circle', { cx, cy, r: 6, fill: colour(id), class: 'token' }, draw('title', {}, `A virtual node of n${id}`));
  });
  const names = live.length > 32 ? [] : spread(live.map(([token]) => angle(token)), .17).map((at, nth) =>
    draw('g', {}, line(...point(angle(live[nth][0]), R + 6), ...point(at, R + 18), 'axis'),
      text(...point(at, R + 28), `n${live[nth][1]}`, 'tag')));
  const sorted = [...keys].sort(([a], [b]) => a - b);
  const boxes = spread(sorted.map(([position]) => angle(position)), .33).map((at, nth) => {
    const [position, key] = sorted[nth], [x, y] = point(at, R - 33), id = owner(position, members);
    return draw('g', {}, line(x, y, ...point(angle(position), R - 3), 'arrow'),
      draw('rect', { x: x - 10, y: y - 10, width: 20, height: 20, rx: 3, fill: colour(id) }),
      text(x, y, key, 'inverse'), draw('title', {}, `${key} belongs to n${id}`));
  });
  const moved = keys.filter(([position]) => hasMoved(position)).length;
  const summary = earlier ? `${moved} of ${keys.length} keys moved` : 'clockwise ↻';
  return canvas(400, 300, `The hash ring of n${viewer}`, ...arcs, ...names, ...boxes, ...dots,
    text(200, 141, `n${viewer}'s ring`), text(200, 160, summary, 'faint'));
}

/** A space-time diagram of the latest events, spaced by their order. */
function clocks({ nodes, figure }) {
  const [width, height] = diagramSize(), columns = PHONE.matches ? 7 : 13;
  const marks = figure.marks.filter(({ at }) => at <= now * 1000).slice(-columns);
  const x = mark => 62 + (width - 92) * marks.indexOf(mark) / (columns - 1);
  const y = id => 45 + (height - 105) * (id - 1) / Math.max(nodes.length - 1, 1);
  const find = (step, post, node) => marks.find(mark => mark.step === step && mark.post === post && (!node || mark.node === node));
  const links = marks.filter(({ step }) => step !== 'post').flatMap(mark => {
    const held = mark.step === 'deliver' && find('hold', mark.post, mark.node), source = find('post', mark.post);
    if (held) return [line(x(held), y(mark.node), x(mark), y(mark.node), 'wait')];
    if (!source) return [];
    const [dx, dy] = [x(mark) - x(source), y(mark.node) - y(source.node)], length = Math.hypot(dx, dy) - 12;
    const transform = `translate(${x(source)} ${y(source.node)}) rotate(${Math.atan2(dy, dx) * 180 / Math.PI})`;
    return [draw('path', { d: `M0 0H${length}m-7 -4l7 4l-7 4`, transform, class: 'arrow' })];
  });
  return canvas(width, height, 'Space-time diagram',
    ...all().flatMap(id => [text(14, y(id), `n${id}`), line(32, y(id), width - 4, y(id), 'axis')]), ...links,
    ...marks.map(mark => draw('g', { class: `mark ${mark.step}`, transform: `translate(${x(mark)} ${y(mark.node)})` },
      draw('circle', { r: 11 }), text(0, 0, mark.post))),
    ...marks.filter(({ step }) => step !== 'deliver' && nodes.length <= 5).map(mark =>
      text(x(mark), y(mark.node) + (mark.node === nodes.length ? 23 : -23), mark.clock, 'tag')),
    text(width - 4, height - 12, 'order of events →', 'faint end'));
}

/** Plots curves, each a name, a colour and a list of [time, value], over a window that includes the current time. */
function plot(name, span, top, curves, thresholds = []) {
  const [width, height] = PHONE.matches ? diagramSize() : [560, 280];
  const from = Math.max(Math.min(scene.at, now), now - span);
  const x = at => 34 + (width - 44) * (at - from) / span, y = value => height - 24 - (height - 56) * value / top;
  const lengths = curves.map(([label]) => label.length + 4), sum = numbers => numbers.reduce((a, b) => a + b, 0);
  const paths = curves.flatMap(([label, stroke, points], nth) => {
    const shown = points.filter(([at]) => from <= at / 1000 && at / 1000 <= now + 4); // up to the next sample
    const left = 4 + (width - 4) * sum(lengths.slice(0, nth)) / sum(lengths);
    return [draw('polyline', { points: shown.map(([at, value]) => `${x(at / 1000)},${y(value)}`).join(' '), stroke, class: 'curve' }),
      draw('path', { d: `M${left} 12h14`, stroke, class: 'curve' }), text(left + 18, 12, label, 'tag start')];
  });
  return canvas(width, height, name, draw('path', { d: `M34 ${y(top)}V${y(0)}H${width - 10}`, class: 'axis' }),
    ...[0, ...thresholds, top].map(value => text(28, y(value), value, 'faint end')),
    ...thresholds.map(value => line(34, y(value), width - 10, y(value), 'threshold')), ...paths,
    ...thresholds.map(value => text(38, y(value) - 9, `threshold ${value}`, 'tag start')),
    text(34, height - 10, `${Math.floor(from)} ms`, 'faint start'), text(width - 10, height - 10, `${Math.floor(from + span)} ms`, 'faint end'));
}

function phi({ figure: { thresholds, top, plots } }) {
  const [, { observer, curves }] = current(plots), peers = Object.entries(curves);
  const name = (peer, nth) => peers.length > 2 && nth ? `n${peer}` : `n${observer}'s φ for n${peer}`;
  const named = peers.map(([peer, points], nth) => [name(peer, nth), colour(nth + 1), points]);
  return plot(`φ at n${observer} over time`, 800, top, named, thresholds);
}

function gossip({ nodes }) {
  // Samples at fixed times, so that the past does not change while it plays.
  const span = 6500, times = Array.from({ length: span / 50 + 1 }, (_, nth) => Math.max(0, Math.min(now, 50 * (Math.ceil(now / 50) - nth))));
  const count = holds => times.map(at => [Math.floor(at * 1000), nodes.filter(track => holds(stateOf(track, at))).length]);
  return plot('Number of nodes over time', span, nodes.length, [
    ['have the update', 'var(--green)', count(({ role }) => role === 'updated')],
    ['suspect a peer', 'var(--orange)', count(({ suspects }) => suspects)],
    [`see all ${nodes.length} alive`, 'var(--blue)', count(({ alive }) => alive === nodes.length)],
  ]);
}

const FIGURES = { logs, ring, clocks, phi, gossip };
