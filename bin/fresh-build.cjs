// Whether the dist/ of a clone was built from the files as they are now. Like git, it compares sizes and times.

const { readFileSync, statSync } = require('node:fs')
const { join } = require('node:path')

const ROOT = join(__dirname, '..')

exports.stampOf = (path) => {
  const { size, mtimeMs, ctimeMs } = statSync(join(ROOT, path))
  return `${size} ${mtimeMs} ${ctimeMs}`
}

exports.isFresh = () => {
  try {
    const inputs = JSON.parse(readFileSync(join(ROOT, 'dist/inputs.json'), 'utf8'))
    return Object.entries(inputs).every(([path, stamp]) => exports.stampOf(path) === stamp)
  } catch {
    return false // There is no build, or one of its files is gone.
  }
}
