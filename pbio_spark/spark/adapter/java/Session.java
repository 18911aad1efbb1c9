package pbio_spark;

import java.lang.reflect.Field;
import java.util.Collections;
import java.util.Set;
import java.util.WeakHashMap;
import org.apache.spark.sql.SparkSessionExtensions;
import org.apache.spark.sql.catalyst.rules.Rule;
import org.apache.spark.sql.catalyst.trees.TreeNode;
import org.apache.spark.sql.classic.SparkSession;
import scala.Option;
import scala.collection.mutable.Buffer;
import scala.runtime.AbstractFunction1;

/** Installs the adapter in the active session, and in those that are later made of it. No other session changes. */
final class Session {
    /** The extensions that have the adapter's rules. With `PbioExtensions`, those of every session do. */
    private static final Set OWN = Collections.newSetFromMap(new WeakHashMap());

    /** The classes that see foreign queries. They are loaded now, since a copy of a session may outlive its jars. */
    private static final Class[] LOADED = {
        QueryRule.class, QueryRule.Query.class, Statements.class, NewTables.class, TableCopies.class, Catalog.class,
        Plans.class, RelayTable.class, Filter.class, TableLoader.class, LoaderRule.class, Caller.class,
        ForeignWrites.class, ForeignWrites.StreamCheck.class, Lineage.class, Lineage.Origin.class, Settings.class,
        Credentials.class};

    /** The optimiser asks the extensions for their rules at each run, so a running session can get one more. */
    static void install() {
        Option active = org.apache.spark.sql.SparkSession.getActiveSession();
        if (active.isEmpty() || !(active.get() instanceof SparkSession)) return;
        SparkSession session = (SparkSession) active.get();
        synchronized (OWN) {
            if (!OWN.contains(session.extensions())) OWN.add(extend(session));
        }
        TableLoader.install(session);
        Credentials.hide(session.sessionState().conf());
    }

    static void addRules(SparkSessionExtensions extensions) {
        synchronized (OWN) {
            if (!OWN.add(extensions)) return;
        }
        Caller.warnIfUnreliable();
        extensions.injectPreCBORule(new RuleBuilder());
        extensions.injectHintResolutionRule(new LoaderBuilder());
        extensions.injectCheckRule(new CheckBuilder());
    }

    /** All clients of a Connect server share one object of extensions, so the session gets a copy. */
    private static SparkSessionExtensions extend(SparkSession session) {
        SparkSessionExtensions own = new SparkSessionExtensions();
        try {
            for (Field field : SparkSessionExtensions.class.getDeclaredFields()) {
                field.setAccessible(true);
                Object builders = field.get(session.extensions());
                if (builders instanceof Buffer) ((Buffer) field.get(own)).appendAll((Buffer) builders);
            }
            addRules(own);
            Field extensions = SparkSession.class.getDeclaredField("extensions");
            extensions.setAccessible(true);
            extensions.set(session, own);
        } catch (ReflectiveOperationException error) {
            Settings.warnOnce("The pbio adapter cannot guard the statements of this Spark: " + error);
        }
        return session.extensions();
    }

    static class RuleBuilder extends AbstractFunction1 {
        public Object apply(Object session) { return new QueryRule(); }
    }

    static class CheckBuilder extends AbstractFunction1 {
        public Object apply(Object session) { return new ForeignWrites.StreamCheck(); }
    }

    static class LoaderBuilder extends AbstractFunction1 {
        public Object apply(Object session) { return new LoaderRule((SparkSession) session); }
    }

    /** A new session, such as that of a stream, resolves hints before it looks up its first table. */
    public static class LoaderRule extends Rule {
        private final SparkSession session;

        LoaderRule(SparkSession session) { this.session = session; }

        public TreeNode apply(TreeNode plan) {
            TableLoader.install(session);
            return plan;
        }
    }
}
