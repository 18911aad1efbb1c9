"""Keeping a space small and sound.

retention   `vacuum`: removes what need not be kept
ages        which commits are older than `keep` or `linger`
compaction  merges data files
cutting     replaces the old part of the log by what is still needed of it
usage       which files the log needs
folding     old commits -> folds
evolution   gives a channel a later version of its type; `value_checks` says which kept events that must read
check       everything that is wrong with a space
"""
