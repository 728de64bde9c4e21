// What `import 'server-only'` gives an app. The package of that name throws unless a framework has replaced it with nothing.
