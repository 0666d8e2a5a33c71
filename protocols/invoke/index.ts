import Type from 'typebox';
import { TaskId, whole } from '../schema/fields.ts';
import { Call, CallResult } from '../schema/invocation.ts';

export const INVOKE_PROTOCOL = '/fsched/invoke/1.0.0';
export const MAX_FRAME_BYTES = 7 * 1024 ** 2;

export const InvokeRequest = Type.Object({ id: whole(), taskId: TaskId, call: Call });
export const InvokeResponse = Type.Object({ id: whole(), result: CallResult });
