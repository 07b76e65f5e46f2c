// `node:http` and `node:https`: Node's own client, server and parser on simulated sockets.

import realHttp from 'node:http';
import { urlToHttpOptions } from 'node:url';
import { Acceptor, net, tls } from './net.ts';

class Server extends realHttp.Server {
  constructor(options, listener?, isSecure = false) {
    super(options, listener);
    // Node's listener would check the timeouts of requests against the real clock.
    this.removeAllListeners('listening');
    const { sockets } = Acceptor.serve(this, isSecure ? options : undefined, true);
    this.closeAllConnections = () => sockets.forEach((socket) => socket.destroy());
  }
}

class SecureServer extends Server {
  constructor(options, listener?) {
    super(options, listener, true);
    for (const parse of this.listeners('connection')) this.on('secureConnection', parse as () => void);
    this.removeAllListeners('connection');
  }
}

/** Every request has a connection of its own. */
class Agent {
  destroy(): void {}
}

function clientOf(connect, defaultPort: number) {
  const request = (...parameters) => {
    const onResponse = typeof parameters.at(-1) === 'function' ? parameters.pop() : undefined;
    const parts = parameters.map((part) =>
      typeof part === 'string' || part instanceof URL ? urlToHttpOptions(new URL(part)) : part,
    );
    const options = Object.assign({ defaultPort, createConnection: connect }, ...parts);
    return realHttp.request({ ...options, protocol: 'http:', agent: undefined }, onResponse);
  };
  return { Agent, request, get: (...parameters) => request(...parameters).end() };
}

const { IncomingMessage, ServerResponse, STATUS_CODES } = realHttp;

export const http = {
  ...{ IncomingMessage, ServerResponse, STATUS_CODES },
  ...clientOf(net.connect, 80),
  createServer: (options, listener?) => new Server(options, listener),
};

export const https = {
  ...clientOf(tls.connect, 443),
  Server: SecureServer,
  createServer: (options, listener?) => new SecureServer(options, listener),
};
