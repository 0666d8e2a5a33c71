/** The fields of a run's result that describe its return value, exception, output files and guessed input size. */

import Type, { type Static } from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import { HandlerException } from '../../../../protocols/schema/function.ts';
import { outputFiles } from '../../../../protocols/schema/run.ts';
import { rawJson } from '../../../base/lib/json-writer.ts';
import { ApiError } from '../../../calls/http/errors.ts';
import { adviseSize } from '../../../master/inputs/input-size.ts';
import type { RunView } from '../../service/run-reader.ts';
import { jsonOf } from '../json.ts';
import { text } from './fields.ts';
import { OutputFile, presentOutputFile } from './files.ts';

export const Products = Type.Object({
  value: Type.Optional(Type.Unknown({ description: "The handler's return value. Absent if there is none." })),
  exception: Type.Optional(jsonOf(HandlerException)),
  files: Type.Optional(Type.Array(OutputFile, { description: 'Output files, if the run declared any.' })),
  size_guess: Type.Optional(
    Type.Object(
      {
        field: nullable(text('The probable source of the real size.')),
        message: Type.String(),
      },
      {
        description:
          'Present if the input size was guessed. Only observed live work predicts the slowdown of such a run.',
      },
    ),
  ),
});

export function presentProducts({ run, value, sizeFrom }: RunView): Static<typeof Products> {
  const { id, outputs, sizeGuess, choice } = run.spec;
  if (value === null)
    throw new ApiError(
      'UNAVAILABLE',
      `run ${id} succeeded, but no reachable node has its return value; try again later`,
    );
  const consequence =
    choice === null
      ? 'no slowdown is predicted or guaranteed'
      : 'its cache need is that of the heaviest observed work';
  const exception = run.result?.exception;
  return {
    ...(value !== undefined && { value: rawJson(value) }),
    ...(exception !== undefined && { exception }),
    ...(outputs !== undefined && { files: outputFiles(run).map((file) => presentOutputFile(id, file)) }),
    ...(sizeGuess !== undefined && {
      size_guess: {
        field: sizeGuess.field,
        message: `the input size was guessed, so ${consequence}; ${adviseSize(sizeGuess.field, sizeFrom)}`,
      },
    }),
  };
}
