"""Hadoop's site files give Python the settings that they give Hadoop."""

import os

import pytest

from pbio_spark.storage.hadoop import site_settings

VALUES = [
    *("${env.PBIO_UNSET:-1}", "${env.PBIO_UNSET-a-b}", "${env.HOME:-1}", "${env.PBIO_UNSET}", "${env.PBIO_UNSET:-}"),
    *("${env.PBIO_UNSET:-${site}}", "${host.${site}}", "${chain}/${late}", "${site}${unknown}${site}", "${ site}"),
    *("${user.name} in ${user.home}", "${site}${loop}", "$${site}}", "${}", " é<!-- x --><![CDATA[<]]>&amp; ", ""),
]


def setting(name, value, more=""):
    return f"<property><name> {name} </name><value>{value}</value>{more}</property>"


def include(href, fallback=""):
    return f'<xi:include href="{href}"><xi:fallback>{fallback}</xi:fallback></xi:include>'


@pytest.fixture
def store(tmp_path, monkeypatch):
    monkeypatch.setenv("SPARK_CONF_DIR", str(tmp_path))

    def store(name, *elements, encoding="utf-8"):
        text = f'<configuration xmlns:xi="http://www.w3.org/2001/XInclude">{"".join(elements)}</configuration>'
        (tmp_path / name).write_text(text, encoding)
        return tmp_path / name

    return store


@pytest.mark.spark
def test_the_settings_are_those_that_hadoop_reads(spark, store):
    variables = {"site": "a", "host.a": "a.example", "chain": "${host.a}", "loop": "x${loop}"}
    store("near.xml", setting("fs.gs.near", 1), encoding="utf-8-sig")
    core = store(
        "core-site.xml",
        *(setting(name, value) for name, value in variables.items()),
        *(setting(f"fs.gs.v{number}", value) for number, value in enumerate(VALUES)),
        include("missing.xml", setting("fs.gs.fallback", 1)),
        include("near.xml", setting("fs.gs.needless", 1)),
        include(store("by url.xml", setting("fs.gs.url", 1), encoding="utf-16").as_uri()),
        '<property name="fs.gs.attributes" value="1" final="true"/>',
        setting("fs.gs.final", 1, "<final>true</final>"),
        setting("fs.gs.replaced", 1),
        setting("fs.gs.emptied", 1),
    )
    later = (setting(f"fs.gs.{name}", 2) for name in ("attributes", "final", "replaced"))
    hdfs = store("hdfs-site.xml", *later, setting("fs.gs.emptied", ""), setting("late", "z"))
    hadoop = spark._jvm.org.apache.hadoop
    expected = hadoop.conf.Configuration(False)
    for file in (core, hdfs):
        expected.addResource(hadoop.fs.Path(str(file)))
    assert site_settings() == {f"fs.gs.{name}": value for name, value in expected.getPropsWithPrefix("fs.gs.").items()}


def test_changes_of_the_environment_and_of_included_files_count(store, monkeypatch):
    store("core-site.xml", include("more.xml"))
    store("more.xml", setting("dfs.replication", "${env.PBIO_COPIES:-1}${env.PBIO_COPIES-0}"))
    assert site_settings() == {"dfs.replication": "10"}
    monkeypatch.setenv("PBIO_COPIES", "")
    assert site_settings() == {"dfs.replication": "1"}
    os.utime(store("more.xml", setting("dfs.replication", 2)), (0, 0))
    assert site_settings() == {"dfs.replication": "2"}


def test_circles_and_malformed_files_leave_the_other_settings(store):
    store("bad.xml", "<property>")
    circle = setting("fs.gs.a", "${b}"), setting("b", "${fs.gs.a}")
    store("core-site.xml", include("core-site.xml"), include("bad.xml"), *circle, setting("dfs.replication", 2))
    assert site_settings()["dfs.replication"] == "2"


def test_a_file_that_is_replaced_with_the_same_time_counts(store):
    for copies in ("1", "2"):
        path = store("next.xml", setting("dfs.replication", copies))
        os.utime(path, (0, 0))
        path.rename(path.with_name("core-site.xml"))
        assert site_settings() == {"dfs.replication": copies}
