// What the native addons need of a machine, and the sentence for each thing that can be missing.

/** The minor version of glibc 2 that rocksdb-native's Linux builds need. */
const MIN_GLIBC = 34

export interface System {
  /** As in `linux-x64`. */
  readonly platform: string
  /** Undefined with another C library. */
  readonly glibc: string | undefined
}

export const IN_A_BUNDLE =
  'actor-mesh cannot run inside a bundle, because it needs its own files. Make it external: --external:actor-mesh for esbuild, ssr.external for Vite, serverExternalPackages for Next.js'

/** Slow: Node.js tells the version of glibc only in a whole report. */
export function thisSystem(): System {
  const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } }
  return { platform: `${process.platform}-${process.arch}`, glibc: header.glibcVersionRuntime }
}

/** Undefined if the C library is good enough. */
export function glibcProblem({ platform, glibc }: System): string | undefined {
  if (!platform.startsWith('linux-')) return undefined
  if (glibc === undefined)
    return 'actor-mesh needs glibc, which this system lacks (Alpine?). Use an image such as node:26-slim'
  const [major = 0, minor = 0] = glibc.split('.').map(Number)
  if (major > 2 || (major === 2 && minor >= MIN_GLIBC)) return undefined
  return `actor-mesh needs glibc 2.${MIN_GLIBC} or newer, and this is ${glibc}. Use Debian 12, Ubuntu 22.04, RHEL 9 or newer`
}

/** Undefined unless `error` comes from require-addon, with which the addons find and load their binaries. */
export function whyNotLoaded(
  error: NodeJS.ErrnoException & { readonly candidates?: readonly URL[] },
  system: System,
): string | undefined {
  // require-addon had nowhere to look, because the addon's code was taken out of its package.
  if (error.candidates?.length === 0) return IN_A_BUNDLE
  if (error.code === 'ADDON_NOT_FOUND')
    return (
      glibcProblem(system) ??
      `a native addon of actor-mesh has no binary for ${system.platform}. There are some for Linux, macOS and Windows on x64 and arm64. If a "prebuilds" folder in node_modules has lost them, install the packages again`
    )
  if (error.code !== 'CANNOT_LOAD') return undefined
  const reason = (error.cause as Error).message
  const help = reason.includes('libatomic')
    ? '. Run: apt-get install libatomic1, or dnf install libatomic'
    : ''
  return glibcProblem(system) ?? `a native addon of actor-mesh does not load: ${reason}${help}`
}
