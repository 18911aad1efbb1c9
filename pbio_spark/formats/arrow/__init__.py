"""Record types <-> the schemas of Arrow and Spark.

    schema               record type -> columns and Arrow schema: the table of types
    names                the field that a name means, and the array that a count means
    nesting              the one traversal of nested columns
    mapping              record type x Arrow schema -> which field fills which column, by which rule
    arrow_to_record      Arrow schema -> record type, by the same table
    written              the same for writing, with names that FFS programs can read
    arrow_to_ddl         Arrow schema -> Spark's DDL and JSON
    metadata             notes on fields <-> the metadata of columns
    value_rules          which values of Python and JSON a column takes
    type_names           how messages name the type of a column
    defaults             a default in any spelling -> the value of a column, and the note of a field
    spark_json_to_arrow  the JSON of a Spark schema -> Arrow schema

Nothing else in `formats` imports pyarrow.
"""
