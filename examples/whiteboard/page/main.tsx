// tldraw's editor with its own client. The page knows nothing of the mesh but a URL.

/// <reference types="vite/client" />

import { getAssetUrlsByImport } from '@tldraw/assets/imports.vite.js'
import { useSync } from '@tldraw/sync'
import { createRoot } from 'react-dom/client'
import { inlineBase64AssetStore, Tldraw } from 'tldraw'
import 'tldraw/tldraw.css'

const uri = `${location.origin}/mesh/Board/${location.hash.slice(1) || 'ideas'}`
/** Fonts and icons come with the page, and not from tldraw's servers. */
const assetUrls = getAssetUrlsByImport()
/** Pictures are stored in the board, so they must be small. A real app uploads them to a bucket. */
const MAX_PICTURE_BYTES = 500_000

function Whiteboard() {
  const store = useSync({ uri, assets: inlineBase64AssetStore })
  return <Tldraw store={store} assetUrls={assetUrls} maxAssetSize={MAX_PICTURE_BYTES} />
}

createRoot(document.querySelector('main')!).render(<Whiteboard />)
