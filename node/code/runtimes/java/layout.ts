/** The parts of a Java function's environment, which the build writes and the runtime reads. */

/**
 * fsched's entry point. The class is in the package of AWS's runtime client, because it uses the client's class
 * loader.
 */
export const MAIN_CLASS = 'com.amazonaws.services.lambda.runtime.api.client.FschedMain';
/** The directory that contains the jars of AWS's runtime client, and MAIN_CLASS. */
export const CLIENT_DIRECTORY = 'client';
/** The directory that contains a Maven project's classes, with the project's dependencies in lib/. */
export const TASK_DIRECTORY = 'task';
