/**
 * The source of the class that starts a Java function. AWS's client reports a missing class or method only at the
 * first call, so a deploy would not notice it. This class therefore checks that the handler's class and method exist,
 * without initializing that class, and then starts the client.
 */
import { MAIN_CLASS } from '../../runtimes/java/layout.ts';

const at = MAIN_CLASS.lastIndexOf('.');
export const MAIN_FILE = `${MAIN_CLASS.slice(at + 1)}.java`;

export const MAIN_SOURCE = `package ${MAIN_CLASS.slice(0, at)};

import com.amazonaws.services.lambda.runtime.RequestHandler;
import com.amazonaws.services.lambda.runtime.RequestStreamHandler;
import java.lang.reflect.Method;

public final class ${MAIN_CLASS.slice(at + 1)} {
  public static void main(String[] args) throws Throwable {
    String[] handler = args[0].split("::");
    try (CustomerClassLoader loader =
        new CustomerClassLoader(System.getProperty("user.dir"), "/opt/java", ClassLoader.getSystemClassLoader())) {
      check(Class.forName(handler[0], false, loader), handler.length > 1 ? handler[1] : null);
    }
    AWSLambda.main(args);
  }

  private static void check(Class<?> type, String name) throws NoSuchMethodException {
    if (name == null) {
      if (RequestHandler.class.isAssignableFrom(type) || RequestStreamHandler.class.isAssignableFrom(type)) return;
      throw new NoSuchMethodException(type.getName() + " is not a RequestHandler or RequestStreamHandler; name its method");
    }
    for (Method method : type.getMethods()) if (method.getName().equals(name)) return;
    throw new NoSuchMethodException(type.getName() + " has no public method " + name);
  }
}
`;
