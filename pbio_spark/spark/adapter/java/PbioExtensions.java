package pbio_spark;

import org.apache.spark.sql.SparkSessionExtensions;
import scala.runtime.AbstractFunction1;
import scala.runtime.BoxedUnit;

/** The class that operators name in `spark.sql.extensions`. Sessions then have the adapter's rules from their start. */
public final class PbioExtensions extends AbstractFunction1 {
    public Object apply(Object extensions) {
        if (Settings.fitsSpark()) Session.addRules((SparkSessionExtensions) extensions);
        return BoxedUnit.UNIT;
    }
}
