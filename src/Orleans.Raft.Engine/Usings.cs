// The options are in Orleans' configuration namespace, but the engine must not depend on Orleans, so it imports only
// this name.
global using RaftEngineOptions = Orleans.Configuration.RaftEngineOptions;
