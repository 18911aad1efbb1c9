"""Keeping a space small and sound.

retention   `vacuum`: removes what need not be kept
compaction  merges data files
cutting     replaces the old part of the log by what is still needed of it
usage       which files the log needs
folding     old commits -> folds
check       everything that is wrong with a space
"""
