/** Serves a static site on $PORT. The arguments are its directory and, optionally, its fallback page. */
import { createSiteServer } from './site-server.ts';

const [directory = '.', fallback] = process.argv.slice(2);
createSiteServer(directory, fallback).listen(Number(process.env.PORT), '127.0.0.1');
