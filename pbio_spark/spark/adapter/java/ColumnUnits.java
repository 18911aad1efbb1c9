package pbio_spark;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.spark.sql.types.*;

/** The units that columns state in their metadata, as `metadata.py` reads them. */
final class ColumnUnits {
    private static final Pattern IN_COMMENT = Pattern.compile("(?s)(?:.* )?\\[pbio\\.units: (.+)\\]");

    /** The units of some fields and of their parts, by path. A path is a list of names, and skips arrays and maps. */
    static Map of(DataType type) {
        if (type instanceof ArrayType) return of(((ArrayType) type).elementType());
        if (type instanceof MapType) return of(((MapType) type).valueType());
        Map units = new LinkedHashMap();
        if (!(type instanceof StructType)) return units;
        for (StructField field : ((StructType) type).fields()) {
            Map inField = of(field.dataType());
            String unit = statedIn(Plans.toMap(field.metadata().map()));
            if (unit != null) inField.put(new ArrayList(), unit);
            for (Object path : inField.keySet()) units.put(below(field.name(), (List) path), inField.get(path));
        }
        return units;
    }

    /** A path with one more name at its start. Names are in lower case, since tables match columns in any case. */
    static List below(String name, List path) {
        List longer = new ArrayList(path);
        longer.add(0, name.toLowerCase(Locale.ROOT));
        return longer;
    }

    private static String statedIn(Map metadata) {
        if (metadata.get("units") != null) return metadata.get("units").toString();
        Matcher comment = IN_COMMENT.matcher(String.valueOf(metadata.get("comment")));
        return comment.matches() ? comment.group(1) : null;
    }
}
