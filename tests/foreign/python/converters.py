"""Reads what the converters have written with the libraries of Confluent's deserializers: converters.py FILE.

Each line of the file has a language, a schema and a payload in base64. It prints "good" or "bad" and the number of the line.
"""
import base64
import io
import json
import sys

import fastavro
import jsonschema


def good(language, schema, payload):
    if language == "json-schema":
        return jsonschema.Draft7Validator(schema).is_valid(json.loads(payload))
    schema, rest, again = fastavro.parse_schema(schema), io.BytesIO(payload), io.BytesIO()
    fastavro.schemaless_writer(again, schema, fastavro.schemaless_reader(rest, schema))
    return again.getvalue() == payload


with open(sys.argv[1], encoding="utf-8") as lines:
    for number, line in enumerate(lines):
        language, schema, payload = json.loads(line)
        print("good" if good(language, json.loads(schema), base64.b64decode(payload)) else "bad", number)
