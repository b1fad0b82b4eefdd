"""Prints the bodies of Azure Resource Manager as JSON Schema (draft 7), from the models of the vendor's Python packages.

Takes field names, types, enums, required and read-only marks. Unknown fields are forbidden, except where a type has subtypes.
A list answer is {"value": [..], "nextLink": ".."} and has no model of its own.
"""

import datetime
import enum
import importlib
import inspect
import json
import sys
import typing
from typing import Any

ROOTS = {'compute': ['VirtualMachine', 'VirtualMachineInstanceView', 'Disk', 'SshPublicKeyResource', 'CloudError'],
         'network': ['VirtualNetwork', 'Subnet', 'NetworkInterface', 'NetworkSecurityGroup', 'SecurityRule', 'PublicIPAddress', 'LoadBalancer', 'RouteTable'],
         'dns': ['Zone', 'RecordSet', 'ZoneListResult', 'RecordSetListResult']}
SCALARS = {str: {'type': 'string'}, int: {'type': 'integer'}, float: {'type': 'number'}, bool: {'type': 'boolean'}, bytes: {'type': 'string'},
           datetime.datetime: {'type': 'string', 'format': 'date-time'}, datetime.date: {'type': 'string'}, datetime.time: {'type': 'string'},
           datetime.timedelta: {'type': 'string', 'format': 'duration'}}
OPEN = {'VirtualMachineSizeTypes'}                            # the package's list of sizes is years behind the cloud's
definitions: dict[str, Any] = {}


def convert(kind: Any, package: str) -> Any:
    """JSON Schema of one Python type annotation."""
    origin, arguments = typing.get_origin(kind), [a for a in typing.get_args(kind) if a is not type(None)]
    if origin is typing.Union:
        named = [a for a in arguments if inspect.isclass(a) and issubclass(a, enum.Enum)]
        return convert(named[0] if named else arguments[0], package)
    if origin is list:
        return {'type': 'array', 'items': convert(arguments[0], package)}
    if origin is dict:
        return {'type': 'object', 'additionalProperties': convert(arguments[1], package)}
    if origin is typing.Literal:
        return {'enum': [getattr(a, 'value', a) for a in arguments]}
    if kind in SCALARS:
        return dict(SCALARS[kind])
    if inspect.isclass(kind) and issubclass(kind, enum.Enum):
        return {'type': 'string'} if kind.__name__ in OPEN else {'type': 'string', 'enum': [e.value for e in kind]}
    if inspect.isclass(kind) and (hasattr(kind, '_attr_to_rest_field') or hasattr(kind, '_attribute_map') or kind.__module__.startswith('azure.mgmt')):
        return define(kind, package)
    return {}


def define(model: Any, package: str) -> Any:
    name = f'{package}.{model.__name__}'
    if name not in definitions:
        definitions[name] = {}                              # types refer to each other in circles
        definitions[name] = old_style(model, package) if hasattr(model, '_attribute_map') else new_style(model, package)
    return {'$ref': '#/definitions/' + name}


def schema(properties: Any, required: Any, subtypes: bool) -> Any:
    out = {'type': 'object', 'properties': properties}
    return out | ({'required': sorted(required)} if required else {}) | ({} if subtypes else {'additionalProperties': False})


def new_style(model: Any, package: str) -> Any:
    names = vars(importlib.import_module(f'azure.mgmt.{package}.models._models')) | {'_models': importlib.import_module(f'azure.mgmt.{package}.models')}
    hints, properties, required = {}, {}, []
    for base in reversed(model.__mro__):
        for field, text in vars(base).get('__annotations__', {}).items():
            hints[field] = eval(text, names) if isinstance(text, str) else text
    for base in model.__mro__:
        for field, rest in vars(base).items():
            if type(rest).__name__ != '_RestField' or field not in hints:
                continue
            name, kind = rest._rest_name_input or field, hints[field]
            if name in properties:
                continue
            kind = resolve(kind, names)
            properties[name] = convert(kind, package)
            if rest._visibility == ['read']:
                properties[name] |= {'readOnly': True} if '$ref' not in properties[name] else {}
            elif type(None) not in typing.get_args(kind):
                required.append(name)
    return schema(properties, required, bool(getattr(model, '__mapping__', None)))


def resolve(kind: Any, names: Any) -> Any:
    """Evaluates the strings inside an annotation: Optional["_models.Plan"]."""
    holder = type('holder', (), {'__annotations__': {'x': kind}})
    return typing.get_type_hints(holder, globalns=names)['x']


def old_style(model: Any, package: str) -> Any:
    models = importlib.import_module(f'azure.mgmt.{package}.models')
    scalars = {'str': str, 'int': int, 'long': int, 'float': float, 'bool': bool, 'iso-8601': datetime.datetime, 'duration': datetime.timedelta, 'bytearray': bytes}

    def kind(text: str) -> Any:
        if text.startswith('['):
            return {'type': 'array', 'items': kind(text[1:-1])}
        if text.startswith('{'):
            return {'type': 'object', 'additionalProperties': kind(text[1:-1])}
        return convert(scalars.get(text) or getattr(models, text, object), package)

    root: dict[str, Any] = {'properties': {}, 'required': []}
    for field, entry in model._attribute_map.items():
        rule, node = model._validation.get(field, {}), root
        *parents, last = entry['key'].replace('\\.', '\0').split('.')      # a flattened path: properties.TTL
        for parent in parents:
            node = node['properties'].setdefault(parent, {'type': 'object', 'properties': {}, 'required': [], 'additionalProperties': False})
        last = last.replace('\0', '.')
        node['properties'][last] = kind(entry['type'])
        if rule.get('readonly') and '$ref' not in node['properties'][last]:
            node['properties'][last]['readOnly'] = True
        elif rule.get('required'):
            node['required'].append(last)
    for node in root['properties'].values():
        if node.get('required') == []:
            del node['required']
    return schema(root['properties'], root['required'], bool(getattr(model, '_subtype_map', None)))


if __name__ == '__main__':
    for package, roots in ROOTS.items():
        models = importlib.import_module(f'azure.mgmt.{package}.models')
        for root in roots:
            if hasattr(models, root):
                define(getattr(models, root), package)
            else:
                print('absent:', package, root, file=sys.stderr)
    json.dump({'$schema': 'http://json-schema.org/draft-07/schema#', 'definitions': definitions}, sys.stdout, indent=1)
