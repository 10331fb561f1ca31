import { bytesOfText } from '../base/byte-text.js';
import { METHOD_TYPES, type MethodTypes } from '../proto/generated/descriptors.js';
import { JsonMessageError } from '../proto/json/json-text.js';
import { encodeJson } from '../proto/json/json-to-proto.js';
import { MessageType } from '../proto/json/message-type.js';
import { JsonPrinter } from '../proto/json/proto-to-json.js';
import type { Command } from './etcdctl/command.js';
import type { Method } from './etcdctl/connection.js';
import { BLOCK_BYTES } from './etcdctl/output/pieces.js';
import { badArguments } from './framework/exit.js';

interface CallableMethod extends MethodTypes {
  readonly path: string;
}

/** All methods by the short names that users type, such as `KV/Range`. */
function callableMethods(): ReadonlyMap<string, CallableMethod> {
  const methods = new Map<string, CallableMethod>();
  for (const [path, types] of Object.entries(METHOD_TYPES)) {
    // A command line cannot provide a stream of requests.
    if (types.clientStream === true) continue;
    methods.set(path.slice(path.lastIndexOf('.') + 1), { path, ...types });
  }
  return methods;
}

/**
 * Parses the request as the JSON gateway does, except that an unknown field is an error. A delete
 * that ignored a misspelled `range_end` would delete other keys than intended.
 * @throws CommandError
 */
function parseRequest(type: MessageType, text: string): Buffer {
  if (text.trim() === '') throw badArguments('the request is empty');
  try {
    return encodeJson(type, bytesOfText(text), true);
  } catch (error) {
    if (!(error instanceof JsonMessageError)) throw error;
    throw badArguments(`the request is not JSON of ${type.name}: ${error.message}`);
  }
}

export const call: Command = {
  usage: 'call <service/method> [request]',
  summary: 'Calls any method of the gRPC API; requests and answers are JSON, their bytes base64',
  options: [],
  async run(session, invocation) {
    const [name = '', text = '{}', ...others] = invocation.arguments;
    const methods = callableMethods();
    const found = methods.get(name);
    if (found === undefined) {
      throw badArguments(`which method? One of: ${[...methods.keys()].join(' ')}`);
    }
    if (others.length > 0) throw badArguments('the request must be one argument, in quotes');
    const request = parseRequest(MessageType.named(found.request), text);
    const response = MessageType.named(found.response);
    const method: Method<object, Buffer> = {
      path: found.path,
      request: { encode: () => request },
      response: { decode: (bytes) => Buffer.concat([bytes]) },
    };
    const connection = await session.connect();
    for await (const answer of connection.serverStream(method, {}, session.commandTimeoutMs)) {
      const printer = new JsonPrinter(response, answer);
      while (!printer.isAtEnd) {
        const part = printer.next(BLOCK_BYTES);
        session.terminal.write(printer.isAtEnd ? `${part}\n` : part);
      }
    }
  },
};
