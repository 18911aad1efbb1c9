"""The Spark data source "bp5".

datasource  `Bp5DataSource`, which Spark calls
"""
