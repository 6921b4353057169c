"""Prints what a program may rely on in the package millstream, one fact on a line.

A compatible change only adds lines, and an incompatible one loses a line. So each parameter has a line of its own, and the line of a
function names the parameters that a call must give:

    millstream.Client.send(): def, requires (actor, id, message)
    millstream.Client.send(id): position 2 or keyword
    millstream.Client.send(request_id): keyword, default None

Public are the names in `__all__` of the modules without an underscore, and the members of those classes. Of annotations only the
choices of a Literal are listed: widening a type is compatible, but would change its text.

griffe does not notice a replaced base class, a lost setter, `async` or choice, or reordered fields of a named tuple.
"""

import ast
import dataclasses
import enum
import importlib
import inspect
import pkgutil
import textwrap
import typing
from collections.abc import Callable, Iterator
from inspect import Parameter
from types import ModuleType
from typing import Any


def package_facts(package: ModuleType) -> set[str]:
    names = [found.name for found in pkgutil.walk_packages(package.__path__, package.__name__ + ".") if "._" not in found.name]
    modules = [package, *map(importlib.import_module, names)]
    return {fact for module in modules for fact in module_facts(module)}


def module_facts(module: ModuleType) -> Iterator[str]:
    for name in getattr(module, "__all__", ()):
        path, value = f"{module.__name__}.{name}", getattr(module, name)
        if inspect.isclass(value):
            yield from class_facts(path, value)
        elif inspect.isfunction(value):
            yield from function_facts(path, "def", value)
        else:
            yield f"{path}: constant {value!r}"
            continue
        if value.__module__ != module.__name__ and "._" not in value.__module__:
            yield f"{path}: also in {value.__module__}"


def class_facts(path: str, cls: type) -> Iterator[str]:
    yield f"{path}: class"
    for ancestor in cls.__mro__[1:-1]:  # not only the bases, so that a class may be put between two
        if not ancestor.__name__.startswith("_"):
            yield f"{path}: subclass of {ancestor.__name__}"
    if count := len(getattr(cls, "__parameters__", ())):
        yield f"{path}: type parameters {count}"
    if issubclass(cls, enum.Enum):
        yield from (f"{path}.{name}: member {member.value!r}" for name, member in cls.__members__.items())
    elif typing.is_typeddict(cls):
        yield f"{path}: requires the keys ({', '.join(sorted(cls.__required_keys__))})"
        for key, annotation in cls.__annotations__.items():
            yield f"{path}[{key}]: key"
            yield from choice_facts(f"{path}[{key}]", annotation)
        return
    else:
        yield from constructor_facts(path, cls)
    for name in declared_names(cls):
        yield from member_facts(f"{path}.{name}", cls, name)


def constructor_facts(path: str, cls: type) -> Iterator[str]:
    if hasattr(cls, "_fields"):  # another field would break unpacking
        yield f"{path}: tuple of ({', '.join(cls._fields)})"
    if dataclasses.is_dataclass(cls) and cls.__hash__:
        yield f"{path}: hashable"
    if inspect.isfunction(cls.__init__) or inspect.isfunction(cls.__new__):
        yield from function_facts(path, "constructor", cls)
    else:
        yield f"{path}(): inherited constructor"


def declared_names(cls: type) -> set[str]:
    """Returns the public members from the sources: a class has no trace of the attributes that its methods assign to `self`."""
    names = set()
    for owner in cls.__mro__:
        if owner.__module__.partition(".")[0] != cls.__module__.partition(".")[0]:
            continue
        definition = ast.parse(textwrap.dedent(inspect.getsource(owner))).body[0]
        for statement in definition.body:
            match statement:
                case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) | ast.ClassDef(name):
                    names.add(name)
                case ast.AnnAssign(ast.Name(name)) | ast.Assign([ast.Name(name)]):
                    names.add(name)
        for node in ast.walk(definition):
            match node:
                case ast.Attribute(ast.Name("self"), name, ast.Store()):
                    names.add(name)
    not_for_callers = {"__init__", "__new__", "__post_init__", "__slots__"}
    return {name for name in names - not_for_callers if not name.startswith("_") or name.endswith("__")}


def member_facts(path: str, cls: type, name: str) -> Iterator[str]:
    member = inspect.getattr_static(cls, name, None)
    if isinstance(member, (classmethod, staticmethod)):
        yield from function_facts(path, "def of the class", getattr(cls, name))
    elif inspect.isfunction(member):
        yield from function_facts(path, "def", member.__get__(object()))  # bound, so without self
    else:  # a field may become a property
        yield f"{path}: readable"
        if is_assignable(cls, member):
            yield f"{path}: assignable"


def is_assignable(cls: type, member: object) -> bool:
    if isinstance(member, property):
        return member.fset is not None
    frozen = dataclasses.is_dataclass(cls) and cls.__dataclass_params__.frozen
    return not (frozen or issubclass(cls, (tuple, enum.Enum)))


def function_facts(path: str, kind: str, function: Callable[..., Any]) -> Iterator[str]:
    required = []
    for position, parameter in enumerate(inspect.signature(function).parameters.values(), 1):
        # A caller cannot see the name of a parameter that takes no keyword, or the position of one that takes only a keyword.
        name, passed = {
            Parameter.POSITIONAL_ONLY: (f"#{position}", f"position {position}"),
            Parameter.POSITIONAL_OR_KEYWORD: (parameter.name, f"position {position} or keyword"),
            Parameter.VAR_POSITIONAL: ("*", f"positions from {position}"),
            Parameter.KEYWORD_ONLY: (parameter.name, "keyword"),
            Parameter.VAR_KEYWORD: ("**", "other keywords"),
        }[parameter.kind]
        if parameter.default is not Parameter.empty:
            passed += f", default {parameter.default!r}"
        elif not name.startswith("*"):
            required.append(name)
        yield f"{path}({name}): {passed}"
        yield from choice_facts(f"{path}({name})", parameter.annotation)
    yield f"{path}(): {'async ' if inspect.iscoroutinefunction(function) else ''}{kind}, requires ({', '.join(sorted(required))})"


def choice_facts(path: str, annotation: object) -> Iterator[str]:
    if typing.get_origin(annotation) is typing.Literal:
        yield from (f"{path}: accepts {choice!r}" for choice in typing.get_args(annotation))


if __name__ == "__main__":
    print(*sorted(package_facts(importlib.import_module("millstream"))), sep="\n")
