"""Prints what pgcli offers at the end of some lines, after it has read the catalog as at its start. Argument: the server's URL."""

import sys

from pgcli.completion_refresher import CompletionRefresher
from pgcli.pgcompleter import PGCompleter
from pgcli.pgexecute import PGExecute
from pgspecial.main import PGSpecial
from prompt_toolkit.document import Document

executor, special = PGExecute(dsn=sys.argv[1]), PGSpecial()
completer = PGCompleter(smart_completion=True, pgspecial=special)
for refresh in CompletionRefresher.refreshers.values():  # pgcli runs them in a thread, which would hide their errors
    refresh(completer, executor)

for line in [
    "SELECT * FROM public.",
    "SELECT * FROM cust",
    "SELECT * FROM orders o WHERE o.",
    "SELECT * FROM totals WHERE ",
    "SELECT * FROM best b WHERE b.",
    "SELECT * FROM totals JOIN orders USING (",
    "INSERT INTO customers (",
    "DROP VIEW public.",
]:
    offers = [(offer.display_meta_text, offer.text) for offer in completer.get_completions(Document(line), None)]
    print(line, sorted(offer for offer in offers if offer[0] in ("table", "view", "column")))

for command in ["SELECT * FROM totals ORDER BY 1", r"\dt", r"\dv", r"\dm", r"\di", r"\d orders", r"\d totals"]:
    for title, rows, headers, status, *_ in executor.run(command, special):
        print(command, title, headers, list(rows), status)
