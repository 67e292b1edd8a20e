# An image with a silo and the tool orleans-raft. Build it in the root of the repository:
#
#   docker build -f deploy/Dockerfile -t shop:1 .
#   docker run -p 127.0.0.1:8080:8080 -v shop:/data -e Orleans__Raft__DataDirectory=/data/raft shop:1    # one silo
#
# "CHANGE" marks what to adapt for your own application.

FROM mcr.microsoft.com/dotnet/sdk:11.0 AS build
WORKDIR /source
COPY . .
# CHANGE: your silo's project. With --use-current-runtime, only this platform's RocksDB is included.
RUN dotnet publish samples/WebSilo --use-current-runtime --no-self-contained -o /out/app
# CHANGE: outside this repository, install the tool from the folder with your packages instead:
#   dotnet tool install Orleans.Raft.Tool --add-source FOLDER --tool-path /out/tool
RUN dotnet publish src/Orleans.Raft.Tool --use-current-runtime --no-self-contained -o /out/tool \
    && ln -s Orleans.Raft.Tool /out/tool/orleans-raft

# The console needs the image aspnet, and RocksDB needs glibc.
FROM mcr.microsoft.com/dotnet/aspnet:11.0
COPY --from=build /out/app /app
COPY --from=build /out/tool /opt/orleans-raft
# A new named volume takes the owner of these directories. The image names no data directory, so that a container that
# was given no volume refuses to start, instead of losing its states when it is replaced.
RUN install -d -o "$APP_UID" -g "$APP_UID" /data /secrets
USER $APP_UID
WORKDIR /app
ENV PATH="/opt/orleans-raft:$PATH" ASPNETCORE_URLS="http://*:8080" ASPNETCORE_HTTP_PORTS=""
# The application and its probes, the console and the metrics, calls between silos, and the membership table.
EXPOSE 8080 8081 11111 11311
# CHANGE: your silo's assembly. In this form of ENTRYPOINT, the silo gets the stop signal and hands its groups over.
ENTRYPOINT ["dotnet", "WebSilo.dll"]
