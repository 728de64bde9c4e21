// The parts of a release, in the order in which they run: the cheap ones first, so that a mistake shows early.
// A part is a shell command that starts in a fresh clone. It installs or names its tools, and fails without them.
// It must end within 40 minutes on two slow cores: give it more shards when it comes near that.

const FILE_SYSTEMS = ['ext4', 'xfs', 'btrfs']

const inShards = (count: number, command: string): string[] =>
  Array.from({ length: count }, (_, n) => `${command} --shard=${n + 1}/${count}`)

const tests = (selection: string): string => `.ci/run --part ${selection}`
const script = (name: string): string => `npm ci && npm run ${name}`

export const PARTS: readonly string[] = [
  script('check'),
  tests('--project=quick'),
  ...inShards(2, tests('--project=slow')),
  tests('--project=io'),
  ...inShards(2, tests('--project=real')),
  ...inShards(2, tests('--project=night-sim')),
  // The examples install the package with its documents. In shards of their own, they spare the others a repeat when a guide changes.
  ...inShards(2, tests('--project=night examples/')),
  ...inShards(5, tests("--project=night $(git ls-files '*.test.ts' ':!examples/')")),
  ...inShards(2, tests('--project=alone')),
  ...inShards(2, script('test:package --')),
  // A story finds what the earlier ones have left on the disks, so all stories stay in one part.
  ...FILE_SYSTEMS.flatMap((name) => [
    script(`test:power -- --on ${name} --cuts 0`),
    script(`test:power -- --on ${name} --images 0`),
  ]),
  script('test:containers -- docker'),
  script('test:containers -- kubernetes'),
]
