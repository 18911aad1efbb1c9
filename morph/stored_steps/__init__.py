"""Repairs of the programs that formats store.

The ID of a format is a hash of its body, which includes the text of its transforms. If `evolve` generated another
text for the same call, senders would get new IDs, and files and checkpoints would no longer know them. So a fault in
generated text stays in that text, and readers mend the program each time that they compile it.

shared_counts  mends the programs that resize an array and never fill it
inner_units    mends the programs that ignore the unit of a map or a list of lists
padding        makes null the elements of a fixed array that a program leaves out
fillings       finds these elements
open_loops     finds the loops whose input decides which those are
misread_units  mends the factors of `nmile` and the other units that Pint takes for others
read_upgrades  adds or corrects the inverses of a step

`morph.meanings.frozen` cannot change for the same reason. It mends nothing, and so is not here.
"""
