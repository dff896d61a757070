// Code that drives a `DataPlane` also needs the types of its requests.
@_exported public import MartletEngineInterface
